package ovo

// Object is a versioned object: a pointer to a struct that embeds [Base], or a [*Record].
type Object interface {
	base() *Base
}

// Base is embedded in a struct to make it an [Object]. It records the version that the object was received with.
type Base struct {
	received string // version string of the primitive; "" for a locally created object
	class    *Class // class that decoded the object; valid only in that class's registry
}

func (b *Base) base() *Base { return b }

// PointerOnly is a marker method. It makes rpc.NewMethod reject objects passed by value, without package rpc importing
// this package.
func (*Base) PointerOnly() {}

// VersionOf returns the exact version string that o was received with. It returns "" for a locally created object,
// which has its class's version.
func VersionOf(o Object) string { return o.base().received }
