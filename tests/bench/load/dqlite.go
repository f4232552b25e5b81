//go:build dqlite

package main

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"time"

	dqlite "github.com/canonical/go-dqlite/client"
	dqlitedriver "github.com/canonical/go-dqlite/driver"
)

func init() { drivers["dqlite"] = connectDqlite }

// waitForVoters returns once three nodes vote. A node joins as a spare and is promoted later.
func waitForVoters(ctx context.Context, nodes dqlite.NodeStore) error {
	leader, err := dqlite.FindLeader(ctx, nodes)
	if err != nil {
		return err
	}
	defer leader.Close()
	for {
		members, err := leader.Cluster(ctx)
		if err != nil {
			return err
		}
		voters := slices.DeleteFunc(members, func(m dqlite.NodeInfo) bool { return m.Role != dqlite.Voter })
		if len(voters) == 3 {
			return nil
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// connectDqlite connects to the leader, which go-dqlite finds through the node at options.address.
//
// dqlite runs one write transaction at a time, including its replication, and refuses another with
// SQLITE_BUSY. So the clients queue for a single connection, and no request is refused or retried.
func connectDqlite(ctx context.Context, options options) ([]client, error) {
	if options.op != "insert" {
		return nil, fmt.Errorf("-op %q is not supported", options.op)
	}
	nodes := dqlite.NewInmemNodeStore()
	if err := nodes.Set(ctx, []dqlite.NodeInfo{{Address: options.address}}); err != nil {
		return nil, err
	}
	if err := waitForVoters(ctx, nodes); err != nil {
		return nil, err
	}
	driver, err := dqlitedriver.New(nodes)
	if err != nil {
		return nil, err
	}
	sql.Register("dqlite", driver)
	database, err := sql.Open("dqlite", options.channel)
	if err != nil {
		return nil, err
	}
	database.SetMaxOpenConns(1)
	if options.setup != "" {
		if _, err := database.ExecContext(ctx, options.setup); err != nil {
			return nil, err
		}
	}
	statement, err := database.PrepareContext(ctx, insertSQL)
	if err != nil {
		return nil, err
	}
	insert := func(ctx context.Context, key, value string) error {
		_, err := statement.ExecContext(ctx, key, value)
		return err
	}
	return slices.Repeat([]client{insert}, options.clients), nil
}
