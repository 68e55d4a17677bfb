package ovo_test

import (
	"fmt"

	"github.com/go-cyborg/cyborg/ovo"
)

// This example builds a wire type from a TypeSpec, such as a tool would find in a class definition.
func ExampleNewType() {
	typ, err := ovo.NewType(ovo.TypeSpec{Name: "List", Element: &ovo.TypeSpec{Name: "UUID"}})
	fmt.Println(typ.Name(), err)

	_, err = ovo.NewType(ovo.TypeSpec{Name: "Enum"})
	fmt.Println(err)
	// Output:
	// List <nil>
	// Enum fields require a list of valid_values
}

// An enum's values can be declared in three ways, each with a different fingerprint. A Go class must declare them in
// the same way as the Python class.
func ExampleOneOf() {
	fmt.Println(ovo.OneOf("PCI", "MDEV"))
	fmt.Println(ovo.ListedOneOf("PCI", "MDEV"))
	fmt.Println(ovo.SubstringOf("PCI"))
	// Output:
	// ('PCI', 'MDEV')
	// ['PCI', 'MDEV']
	// PCI
}
