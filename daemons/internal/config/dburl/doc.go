// Package dburl reads the SQLAlchemy URL that [database] connection holds. It knows where a database is, also when a
// MySQL option file says so, and nothing of how to talk to it: programs without a database import it too.
package dburl
