// Package cleanupcommand tests the cleanup of GPUs and other cards by a rule's cleanup_command: its queue, its retries, and the
// precaution after an absence of the agent.
package cleanupcommand
