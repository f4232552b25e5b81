package ptwop

import (
	"context"
	"iter"
	"net"
	"time"
)

const pollWait = 50 * time.Second

// Feed selects the changes to follow.
type Feed struct {
	Channel string
	Prefix  string  // Only keys, ids or partitions with this prefix.
	Path    *string // In an owned channel, only keys whose part after ~DID/ has this prefix.
	// An event's Position, or "now" for the changes after the iteration starts. If it is empty, the
	// feed begins with the channel's content.
	Since string
	// End when no more changes are ready, instead of waiting for the next.
	UntilCaughtUp bool
}

// Event is the current state of a changed key, entry, document or row, or else a reset.
type Event struct {
	Change // Its Key is also set to the ID of a document or log entry.
	// Discard your copy, because the whole content follows. Change is empty.
	Reset bool
	// Save this once the event is processed. A feed that has it as Since misses no later event,
	// but may repeat some.
	Position string
}

// Changes follows a channel until ctx ends or the loop is left. An error is the last item.
//
// After its first response, a waiting feed survives an outage of the daemon of any length.
func (c *Client) Changes(ctx context.Context, feed Feed) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		params := ChannelChangesParams{Channel: feed.Channel, Prefix: feed.Prefix, Path: feed.Path}
		position := feed.Since
		// The first request does not wait: it turns "now" into a position that survives a restart.
		fetch := c.Channel.Changes
		for {
			if position != "" {
				params.Since = position
			}
			page, err := fetch(ctx, params)
			if !feed.UntilCaughtUp && isAny(err, ErrNotReached) {
				continue // A follower outlasts the channel's first sync.
			}
			if err != nil {
				yield(Event{}, err)
				return
			}
			var events []Event
			if page.Anew {
				events = append(events, Event{Reset: true, Position: position})
			}
			for _, change := range page.Changes {
				if change.ID != "" {
					change.Key = change.ID
				}
				events = append(events, Event{Change: change, Position: position})
			}
			position = page.At
			for i, event := range events {
				if i == len(events)-1 { // The daemon has positions only between pages.
					event.Position = position
				}
				if !yield(event, nil) {
					return
				}
			}
			if !feed.UntilCaughtUp {
				fetch = c.poll
			} else if !page.More {
				return
			}
		}
	}
}

// poll waits for a page of changes, and retries through outages.
func (c *Client) poll(ctx context.Context, params ChannelChangesParams) (ChannelChangesResult, error) {
	params.WaitMs = pollWait.Milliseconds()
	for {
		page, err := c.Channel.Changes(ctx, params)
		isOutage := isAny(err, ErrNoResponse, ErrStarting, ErrShuttingDown, ErrOverloaded, ErrTimedOut)
		if !isOutage {
			return page, err
		}
		if c.lifetime.Err() != nil { // The call may have failed before it noticed Close.
			return page, noResponse(net.ErrClosed)
		}
		if !sleep(ctx, retryPause) {
			return page, noResponse(endOf(ctx))
		}
	}
}
