// Package logging writes a daemon's log in the line or JSON format of oslo.log 8.3, to a file, standard error or syslog.
//
// The rest of the program sees a *slog.Logger. [Logger.Named] sets the logger name, such as cyborg.conductor.manager,
// to which default_log_levels applies. Python logging configuration files and format strings are not supported.
package logging
