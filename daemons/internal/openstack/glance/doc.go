// Package glance retrieves FPGA bitstreams from the image service. The conductor looks up metadata with a [Client].
// Agents download the content from a [Source], using the requester's token.
package glance
