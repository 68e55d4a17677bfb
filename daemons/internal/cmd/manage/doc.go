// Package manage implements cyborg-manage, the operator's tool. It reads cyborg.conf and works directly on the database,
// Placement and Nova, so it needs neither a running conductor nor a user's token.
package manage
