// Package protections tests that each protection is on wherever a device is handed out, or says that it is off.
package protections
