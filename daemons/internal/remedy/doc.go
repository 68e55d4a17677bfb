// Package remedy describes, as data, what an operator does to end a problem. The text that operators read is derived from it.
package remedy
