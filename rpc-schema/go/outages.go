package ptwop

import (
	"errors"
	"log/slog"
	"sync"
)

// outages has the addresses whose current outage has been reported.
var outages sync.Map

// reportOutage warns that calls are waiting for a daemon: once per outage, however many clients a
// process has.
func reportOutage(address string, cause error) {
	if _, reported := outages.LoadOrStore(address, true); reported {
		return
	}
	message := "ptwop: Waiting for the daemon."
	if errors.Is(cause, ErrNoResponse) {
		message += " Start ptwopd. If it runs elsewhere, set PTWOP_SOCKET or correct the client's address."
	}
	slog.Warn(message, "socket", address, "error", cause)
}

// endOutage is called when the daemon has served a request.
func endOutage(address string) { outages.Delete(address) }
