// Package pacing spaces out this process's writes to the daemons of a test pair, so that the later
// call wins.
//
// Disconnected daemons order their writes by the millisecond. Each write also advances its daemon's
// clock by up to a quarter of one. So every write gets a millisecond of its own before its call
// returns. The pause belongs to the socket, because the SQL driver opens its own connections.
package pacing

import (
	"sync"
	"time"
)

var (
	sockets sync.Map
	turn    sync.Mutex
)

// Add paces the writes to socket until remove is called.
func Add(socket string) (remove func()) {
	sockets.Store(socket, true)
	return func() { sockets.Delete(socket) }
}

// AfterWrite blocks for a millisecond, in turn with other goroutines, if socket is paced.
func AfterWrite(socket string) {
	if _, paced := sockets.Load(socket); paced {
		turn.Lock()
		defer turn.Unlock()
		time.Sleep(time.Millisecond)
	}
}
