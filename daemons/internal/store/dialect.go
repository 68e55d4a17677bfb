package store

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// dialect is what differs between the engines. Every statement is written
// once, with '?' for parameters and backquotes around reserved names.
type dialect struct {
	name      string // mysql, postgresql or sqlite
	driver    string // the name sqlx knows it by
	numbered  bool   // parameters are $1, $2, … and names are in double quotes
	forUpdate string // appended to a SELECT that locks the rows it finds
	oneWriter bool   // writers of one process take turns before they begin
}

var dialects = map[string]dialect{
	"mysql":      {name: "mysql", driver: "mysql", forUpdate: " FOR UPDATE"},
	"postgresql": {name: "postgresql", driver: "postgres", numbered: true, forUpdate: " FOR UPDATE"},
	"sqlite":     {name: "sqlite", driver: "sqlite3", oneWriter: true},
}

// rebind turns the common text into the engine's. No statement of this
// package has a '?' or a backquote inside a literal.
func (d dialect) rebind(query string) string {
	if !d.numbered {
		return query
	}
	var b strings.Builder
	b.Grow(len(query) + 16)
	n := 0
	for _, c := range []byte(query) {
		switch c {
		case '?':
			n++
			b.WriteByte('$')
			b.WriteString(strconv.Itoa(n))
		case '`':
			b.WriteByte('"')
		default:
			b.WriteByte(c)
		}
	}
	return b.String()
}

// start is the beginning of a text column in an index; only MySQL can index less than the whole.
func (d dialect) start(column string, characters int) string {
	if d.name == "mysql" {
		return column + "(" + strconv.Itoa(characters) + ")"
	}
	return column
}

// sqliteTime is how SQLAlchemy writes a time into SQLite.
const sqliteTime = "2006-01-02 15:04:05.000000"

// time turns t into the parameter to send for a datetime column.
func (d dialect) time(t time.Time) any {
	t = d.truncate(t)
	if d.name == "sqlite" {
		return t.Format(sqliteTime)
	}
	return t
}

// truncate cuts t to what the column keeps. MySQL would round.
func (d dialect) truncate(t time.Time) time.Time {
	if d.name == "mysql" {
		return t.UTC().Truncate(time.Second)
	}
	return t.UTC().Truncate(time.Microsecond)
}

// clock is the SQL text of the time that the database's own clock showed a
// while ago, as a datetime column keeps it. Conductors may disagree about the
// time, their database does not.
func (d dialect) clock(ago time.Duration) string {
	seconds := int(ago / time.Second)
	switch d.name {
	case "mysql":
		return fmt.Sprintf("UTC_TIMESTAMP() - INTERVAL %d SECOND", seconds)
	case "postgresql": // now() stands still while a transaction waits for a lock
		return fmt.Sprintf("timezone('utc', clock_timestamp()) - INTERVAL '%d seconds'", seconds)
	}
	return fmt.Sprintf("strftime('%%Y-%%m-%%d %%H:%%M:%%f000', 'now', '-%d seconds')", seconds)
}

// onConflict returns the clause that turns an INSERT into an update of the given columns when a row with the same value
// in the unique column key exists. Without columns, the existing row stays unchanged.
func (d dialect) onConflict(key string, columns ...string) string {
	clause, assignment := " ON CONFLICT ("+key+") DO UPDATE SET ", "%s = excluded.%[1]s"
	if d.name == "mysql" {
		clause, assignment = " ON DUPLICATE KEY UPDATE ", "%s = VALUES(%[1]s)"
	}
	if len(columns) == 0 {
		columns = []string{key}
	}
	assignments := make([]string, len(columns))
	for i, column := range columns {
		assignments[i] = fmt.Sprintf(assignment, column)
	}
	return clause + strings.Join(assignments, ", ")
}
