// Package audit compares the database with Placement and Nova, and names a remedy for each difference. It only reads.
//
// The three cannot be read at one instant, and they differ during every build, deletion and report. The audit therefore
// ignores servers that Nova is working on, and reports only differences that several readings show.
//
// The audit reads eight hosts at a time. It sends up to three Placement requests per provider, and up to three Nova requests
// for the current or last holder of each attach handle. It also lists all servers once. It reads a host with differences six
// more times within --settle. If a service fails during any reading, the findings that depend on it are omitted and the
// audit is marked incomplete.
package audit
