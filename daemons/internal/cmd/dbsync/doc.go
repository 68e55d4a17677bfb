// Package dbsync implements cyborg-dbsync, which creates and upgrades the database schema and migrates data. The
// daemons never change the schema of a database server.
//
//	cyborg-dbsync [options] upgrade [--revision REV]
//	cyborg-dbsync [options] stamp [--revision REV]
//	cyborg-dbsync [options] version
//	cyborg-dbsync [options] create_schema
//	cyborg-dbsync [options] online_data_migrations
//	cyborg-dbsync [options] prepare-downgrade
//
// The program reads only [database], the logging options and, for data migrations, [nova]. It ignores mistakes in other
// sections. In production mode, [database] connection must be set.
//
// Exit codes match Python Cyborg: 0 for success, 1 for an error, and 2 for a usage error or a failed data migration.
//
// There are four differences from Python Cyborg. Without --revision, stamp writes the newest revision instead of
// removing the stamp. --revision accepts neither "base" nor relative steps such as "+1". The developer command
// revision, which generates migration scripts, does not exist. create_schema creates the same tables as upgrade.
package dbsync
