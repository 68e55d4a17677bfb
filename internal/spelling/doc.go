// Package spelling detects likely typos, for "did you mean" hints in error messages.
//
//	spelling.Meant("vendorid", []string{"address", "vendor_id"}) // "vendor_id"
//	spelling.Lookalike("“10de”")                                // "a curly quote (“) appears at the beginning: …"
//
// Name comparisons ignore case, underscores, hyphens and spaces.
package spelling
