// Package restore tests "cyborg-manage arq restore" after a restored database or a failed evacuation.
package restore
