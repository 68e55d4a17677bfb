// Package crowded tests that the work for one server reads no more rows when the database holds more hosts. It runs the
// shipped assembly on private MariaDB and PostgreSQL servers, which count the rows. `make integration` runs it.
package crowded
