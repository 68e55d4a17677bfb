package store

import (
	"context"
	"strings"
)

// ddl is one change of a MySQL schema. MySQL commits each change separately, so a change first checks whether it has
// been applied. This lets an interrupted upgrade resume.
type ddl struct {
	sql string
	// pending is a query that yields 1 while the change is still to be made;
	// empty for a change that may be repeated.
	pending string
	args    []any
}

const (
	hasColumn = "SELECT COUNT(*) FROM information_schema.columns WHERE table_schema = DATABASE() AND table_name = ? AND column_name = ?"
	noColumn  = "SELECT COUNT(*) = 0 FROM information_schema.columns WHERE table_schema = DATABASE() AND table_name = ? AND column_name = ?"
	hasIndex  = "SELECT COUNT(*) > 0 FROM information_schema.statistics WHERE table_schema = DATABASE() AND table_name = ? AND index_name = ?"
	noIndex   = "SELECT COUNT(*) = 0 FROM information_schema.statistics WHERE table_schema = DATABASE() AND table_name = ? AND index_name = ?"
)

// innoDB holds the table options of Python Cyborg's migrations.
const innoDB = " ENGINE=InnoDB DEFAULT CHARSET=utf8"

// table returns the change that creates a table. It adds the created_at, updated_at and id columns.
func table(name, options string, parts ...string) ddl {
	all := append([]string{"created_at DATETIME", "updated_at DATETIME", "id INTEGER NOT NULL AUTO_INCREMENT"}, parts...)
	all = append(all, "PRIMARY KEY (id)")
	return ddl{sql: "CREATE TABLE IF NOT EXISTS " + name + " (" + strings.Join(all, ", ") + ")" + options}
}

func addColumn(table, column, definition string) ddl {
	return ddl{"ALTER TABLE " + table + " ADD COLUMN " + column + " " + definition, noColumn, []any{table, column}}
}

func dropColumn(table, column string) ddl {
	return ddl{"ALTER TABLE " + table + " DROP COLUMN " + column, hasColumn, []any{table, column}}
}

func modifyColumn(table, column, definition string) ddl {
	return ddl{sql: "ALTER TABLE " + table + " MODIFY " + column + " " + definition}
}

func addIndex(table, index, column string) ddl {
	return ddl{"CREATE INDEX `" + index + "` ON " + table + " (" + column + ")", noIndex, []any{table, index}}
}

func addUnique(table, index, column string) ddl {
	return ddl{"ALTER TABLE " + table + " ADD CONSTRAINT " + index + " UNIQUE (" + column + ")", noIndex, []any{table, index}}
}

func dropIndex(table, index string) ddl {
	return ddl{"DROP INDEX `" + index + "` ON " + table, hasIndex, []any{table, index}}
}

// dropOldTable drops a table created by the first revision. The third revision reuses two of the table names, so an old
// table is recognized by a column that the new one lacks.
func dropOldTable(name string) ddl {
	return ddl{"DROP TABLE IF EXISTS " + name, hasColumn, []any{"deployables", "accelerator_id"}}
}

// apply makes the change unless it has been made.
func (d ddl) apply(ctx context.Context, s *Store) error {
	return s.write(ctx, opUpgrade, func(t *tx) error { return d.applyIn(ctx, t) })
}

func (d ddl) applyIn(ctx context.Context, t *tx) error {
	if d.pending != "" {
		var pending bool
		if _, err := t.selectOne(ctx, &pending, d.pending, d.args...); err != nil || !pending {
			return err
		}
	}
	_, err := t.exec(ctx, d.sql)
	return err
}
