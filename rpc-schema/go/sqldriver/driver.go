// Package sqldriver registers the database/sql driver "ptwop", for sql and tables channels:
//
//	db, err := sql.Open("ptwop", "shop?partition=paris")
//
// The module's README lists the options. Errors match the kinds of package ptwop.
package sqldriver

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"ptwopdb/ptwop"
)

// The daemon's longest timeout. A context sets a shorter one.
const timeoutMax = 10 * time.Minute

func init() { sql.Register("ptwop", Driver{}) }

// Driver is exported for libraries that wrap a driver, or register it under another name.
type Driver struct{}

func (d Driver) Open(name string) (driver.Conn, error) {
	c, err := d.OpenConnector(name)
	if err != nil {
		return nil, err
	}
	return c.Connect(context.Background())
}

// OpenConnector parses CHANNEL?OPTION=VALUE&….
func (Driver) OpenConnector(name string) (driver.Connector, error) {
	escaped, query, _ := strings.Cut(name, "?")
	channel, channelErr := url.PathUnescape(escaped)
	options, queryErr := url.ParseQuery(query)
	if channel == "" || channelErr != nil || queryErr != nil {
		return nil, errors.New("ptwop: the data source name must be CHANNEL or CHANNEL?OPTION=VALUE&…, escaped as in a URL")
	}
	c := &connector{channel: channel, busyTimeout: 5 * time.Second, config: ptwop.Config{RetryFor: 30 * time.Second}}
	texts := map[string]*string{"partition": &c.partition, "socket": &c.config.Socket}
	flags := map[string]*bool{"stale": &c.stale, "split": &c.split, "migration": &c.migration}
	spans := map[string]*time.Duration{"busy_timeout": &c.busyTimeout, "retry_for": &c.config.RetryFor}
	for option, values := range options {
		var err error
		switch value := values[len(values)-1]; {
		case texts[option] != nil:
			*texts[option] = value
		case option == "loc":
			if c.location, err = time.LoadLocation(value); err != nil {
				return nil, fmt.Errorf("ptwop: the option loc must be Local, UTC or a zone such as Europe/Paris: %w", err)
			}
		case flags[option] != nil:
			if *flags[option], err = strconv.ParseBool(value); err != nil {
				return nil, fmt.Errorf("ptwop: the option %s must be true or false", option)
			}
		case spans[option] != nil:
			span, err := time.ParseDuration(value)
			if err != nil || span < time.Millisecond || span > timeoutMax {
				return nil, fmt.Errorf("ptwop: the option %s must be a duration from 1ms to 10m", option)
			}
			*spans[option] = span
		default:
			return nil, fmt.Errorf("ptwop: the data source name has the unknown option %q", option)
		}
	}
	return c, nil
}

type connector struct {
	config                  ptwop.Config
	channel, partition      string
	stale, split, migration bool
	busyTimeout             time.Duration
	location                *time.Location // If set, every time that is read is converted to it.
}

func (*connector) Driver() driver.Driver { return Driver{} }

// Connect gives each connection its own client, because a transaction holds the write lock only
// while its socket stays open.
func (c *connector) Connect(context.Context) (driver.Conn, error) {
	session := &ptwop.Session{DeclaredTypes: ptwop.Ptr(true), ForeignKeys: ptwop.Ptr(!c.migration)}
	if c.partition == "*" { // A query on all partitions takes no session.
		session = nil
	}
	return &conn{connector: c, client: ptwop.New(c.config), session: session}, nil
}
