package main

import (
	"context"
	"errors"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func init() { drivers["etcd"] = connectEtcd }

func etcdClient(op string, connection *clientv3.Client) (client, error) {
	switch op {
	case "put":
		return func(ctx context.Context, key, value string) error {
			_, err := connection.Put(ctx, key, value)
			return err
		}, nil
	case "get": // linearizable, which is the default
		return func(ctx context.Context, key, value string) error {
			response, err := connection.Get(ctx, key)
			if err != nil {
				return err
			}
			if len(response.Kvs) == 0 {
				return errors.New("the key does not exist")
			}
			return expect(string(response.Kvs[0].Value), value)
		}, nil
	}
	return nil, fmt.Errorf("-op %q is not supported", op)
}

// connectEtcd spreads the clients over options.connections gRPC connections.
func connectEtcd(ctx context.Context, options options) ([]client, error) {
	clients := make([]client, options.clients)
	for i := range clients {
		if i >= options.connections {
			clients[i] = clients[i%options.connections]
			continue
		}
		connection, err := clientv3.New(clientv3.Config{Endpoints: []string{options.address}})
		if err != nil {
			return nil, err
		}
		if _, err := connection.MemberList(ctx); err != nil { // gRPC connects on first use
			return nil, err
		}
		if clients[i], err = etcdClient(options.op, connection); err != nil {
			return nil, err
		}
	}
	return clients, nil
}
