// Command adapter is the redlock-lab adapter for redsync.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"
	"sync"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	client "github.com/redis/go-redis/v9"
)

type request struct {
	ID, Lease                         int
	Type, Resource                    string
	URLs                              []string
	TTLMs, NodeTimeoutMs, DriftFactor float64
}

type message map[string]any

type adapter struct {
	settings request
	locks    *redsync.Redsync
	leases   sync.Map // the *redsync.Mutex of each lease
}

func duration(ms float64) time.Duration {
	return time.Duration(ms * float64(time.Millisecond))
}

func (a *adapter) connect(settings request) error {
	var pools []redis.Pool
	for _, url := range settings.URLs {
		options, err := client.ParseURL(url)
		if err != nil {
			return err
		}
		// Without this, go-redis ignores redsync's timeout while it waits for a reply.
		options.ContextTimeoutEnabled = true
		pools = append(pools, goredis.NewPool(client.NewClient(options)))
	}
	a.settings, a.locks = settings, redsync.New(pools...)
	return nil
}

func (a *adapter) handle(r request) message {
	// redsync limits only acquisition by itself.
	ctx, cancel := context.WithTimeout(context.Background(), duration(a.settings.NodeTimeoutMs))
	defer cancel()
	lease, _ := a.leases.Load(r.Lease)
	mutex, _ := lease.(*redsync.Mutex)
	switch r.Type {
	case "init":
		if err := a.connect(r); err != nil {
			return failure(err)
		}
		return message{"type": "ok"}
	case "release":
		a.leases.Delete(r.Lease)
		if ok, err := mutex.UnlockContext(ctx); !ok {
			return failure(err)
		}
		return message{"type": "ok"}
	case "extend":
		redsync.WithExpiry(duration(r.TTLMs)).Apply(mutex)
		if ok, err := mutex.ExtendContext(ctx); !ok {
			return failure(err)
		}
	case "acquire":
		mutex = a.locks.NewMutex(r.Resource,
			redsync.WithExpiry(duration(r.TTLMs)),
			redsync.WithDriftFactor(a.settings.DriftFactor),
			redsync.WithTimeoutFactor(a.settings.NodeTimeoutMs/r.TTLMs))
		if err := mutex.TryLock(); err != nil {
			return failure(err)
		}
		a.leases.Store(r.ID, mutex)
	}
	return message{"type": "ok", "value": mutex.Value(), "validUntilMs": mutex.Until().UnixMilli()}
}

func failure(err error) message {
	var taken *redsync.ErrTaken
	if err == nil || errors.As(err, &taken) {
		return message{"type": "refused"}
	}
	return message{"type": "error", "definite": false, "message": err.Error()}
}

func send(m message) {
	if err := json.NewEncoder(os.Stdout).Encode(m); err != nil {
		log.Fatal(err)
	}
}

func main() {
	send(message{"type": "hello", "protocol": 1, "topology": "quorum", "extend": true, "concurrent": true})
	var a adapter
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var r request
		if err := input.Decode(&r); err != nil {
			log.Fatal(err)
		}
		go func() {
			reply := a.handle(r)
			reply["id"] = r.ID
			send(reply)
		}()
	}
}
