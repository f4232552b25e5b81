package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
)

func init() { drivers["ptwop"] = connectPtwop }

// ptwopConnection speaks JSON-RPC on the daemon's Unix socket, one request at a time.
type ptwopConnection struct {
	requests  *json.Encoder
	responses *json.Decoder
}

type ptwopParams struct {
	Channel    string           `json:"channel"`
	Key        string           `json:"key,omitempty"`
	Value      *string          `json:"value,omitempty"`
	Statements []ptwopStatement `json:"statements,omitempty"`
}

type ptwopStatement struct {
	SQL  string   `json:"sql"`
	Args []string `json:"args"`
}

// call returns the result's `value`, if it has one.
func (c ptwopConnection) call(method string, params ptwopParams) (string, error) {
	request := struct {
		Version string      `json:"jsonrpc"`
		ID      int         `json:"id"`
		Method  string      `json:"method"`
		Params  ptwopParams `json:"params"`
	}{"2.0", 1, method, params}
	if err := c.requests.Encode(request); err != nil {
		return "", err
	}
	var response struct {
		Result *struct{ Value string }
		Error  json.RawMessage
	}
	if err := c.responses.Decode(&response); err != nil {
		return "", err
	}
	if response.Result == nil {
		return "", fmt.Errorf("%s failed: %s", method, response.Error)
	}
	return response.Result.Value, nil
}

func (c ptwopConnection) client(op, channel string) (client, error) {
	switch op {
	case "put":
		return func(_ context.Context, key, value string) error {
			_, err := c.call("raft.put", ptwopParams{Channel: channel, Key: key, Value: &value})
			return err
		}, nil
	case "get":
		return func(_ context.Context, key, value string) error {
			found, err := c.call("raft.get", ptwopParams{Channel: channel, Key: key})
			if err != nil {
				return err
			}
			return expect(found, value)
		}, nil
	case "insert":
		return func(_ context.Context, key, value string) error {
			statements := []ptwopStatement{{insertSQL, []string{key, value}}}
			_, err := c.call("sql.exec", ptwopParams{Channel: channel, Statements: statements})
			return err
		}, nil
	}
	return nil, fmt.Errorf("-op %q is not supported", op)
}

// connectPtwop gives each client its own connection.
func connectPtwop(_ context.Context, options options) ([]client, error) {
	clients := make([]client, options.clients)
	for i := range clients {
		socket, err := net.Dial("unix", options.address)
		if err != nil {
			return nil, err
		}
		connection := ptwopConnection{json.NewEncoder(socket), json.NewDecoder(socket)}
		if _, err := connection.call("raft.status", ptwopParams{Channel: options.channel}); err != nil {
			return nil, err
		}
		if clients[i], err = connection.client(options.op, options.channel); err != nil {
			return nil, err
		}
	}
	return clients, nil
}
