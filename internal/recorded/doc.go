// Package recorded helps tests replay recorded cases. A newer recording may contain operations or data that make a test
// panic. The helpers turn the panic into one failed case, so that the other cases still run.
package recorded
