// Package manage tests the commands of cyborg-manage on a running cloud. Packages replacement and restore test its two repairs.
package manage
