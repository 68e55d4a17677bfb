// Package dburl parses the SQLAlchemy URL in [database] connection, including any MySQL option file that it names. It
// imports no database driver, so programs without a database can use it.
package dburl
