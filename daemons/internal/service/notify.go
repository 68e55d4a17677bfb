package service

import (
	"log/slog"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
)

// Notifications sent to systemd.
const (
	notifyReady    = daemon.SdNotifyReady
	notifyStopping = daemon.SdNotifyStopping
	notifyWatchdog = daemon.SdNotifyWatchdog
)

// notifyReloading returns the reload notification, with the timestamp that Type=notify-reload requires.
func notifyReloading() string {
	return daemon.SdNotifyReloading + "\n" + daemon.SdNotifyMonotonicUsec()
}

// systemdNotifier returns a function that notifies systemd if NOTIFY_SOCKET is set.
func systemdNotifier(log *slog.Logger) func(string) {
	return func(state string) {
		if _, err := daemon.SdNotify(false, state); err != nil {
			log.Warn("cannot notify systemd", "state", state, "error", err)
		}
	}
}

// watchdogTicks returns a channel that ticks at half the systemd watchdog timeout, or nil if the watchdog is disabled.
func watchdogTicks() (<-chan time.Time, func(), error) {
	limit, err := daemon.SdWatchdogEnabled(false)
	if err != nil || limit <= 0 {
		return nil, func() {}, err
	}
	ticker := time.NewTicker(limit / 2)
	return ticker.C, ticker.Stop, nil
}
