// Package protections tests that each protection is on wherever a device is handed out, or says that it is off.
// It also follows the manual's pages on selecting devices and configuring the services.
package protections
