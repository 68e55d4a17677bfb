package store

import "database/sql"

// Raw gives tests the store's connections.
func (s *Store) Raw() *sql.DB { return s.db.DB }

// ExtensionTableNames lists the extension tables.
func ExtensionTableNames() []string {
	names := []string{extensionVersionTable}
	for _, table := range extensionTables() {
		names = append(names, table.name)
	}
	return names
}
