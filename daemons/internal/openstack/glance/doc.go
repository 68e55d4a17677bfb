// Package glance finds the images that FPGAs are programmed with, in the image service: the conductor by their metadata
// ([Client]), and agents download the content with the token of whoever asked for it ([Source]).
package glance
