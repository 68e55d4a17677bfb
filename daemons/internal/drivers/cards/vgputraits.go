package cards

import "strings"

// vgpuTraits returns the traits of a vGPU type with a name such as "GRID T4-2B". The Python driver uses only the second
// word, which all types of a card share if they are named like "NVIDIA RTX Pro 6000 Blackwell DC-48C". Such a type
// gets another trait with all words after the first.
func vgpuTraits(product, name string) []string {
	words := strings.Fields(name)
	if len(words) > 1 {
		name = words[1]
	}
	traits := []string{ownerTrait, product + "_" + sanitizeTrait(name)}
	if len(words) > 2 {
		traits = append(traits, product+"_"+sanitizeTrait(strings.Join(words[1:], " ")))
	}
	return traits
}
