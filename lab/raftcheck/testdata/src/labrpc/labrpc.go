// Package labrpc is a small network for the tests of raftcheck. It has the names of the course's
// package at the places that raftcheck edits.
package labrpc

import (
	"bytes"
	"encoding/gob"
	"math/rand"
	"reflect"
	"strings"
	"sync"
	"time"
)

type Network struct {
	mu       sync.Mutex
	isLossy  bool
	enabled  map[interface{}]bool
	services map[interface{}]*Service
}

func MakeNetwork() *Network {
	return &Network{enabled: map[interface{}]bool{}, services: map[interface{}]*Service{}}
}

func (n *Network) locked(action func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	action()
}

func (n *Network) Reliable(yes bool)       { n.locked(func() { n.isLossy = !yes }) }
func (n *Network) LongReordering(yes bool) {}
func (n *Network) Enable(endname interface{}, yes bool) {
	n.locked(func() { n.enabled[endname] = yes })
}
func (n *Network) DeleteServer(name interface{}) { n.locked(func() { delete(n.services, name) }) }

func (n *Network) AddServer(name, receiver interface{}) {
	n.locked(func() { n.services[name] = &Service{reflect.ValueOf(receiver)} })
}

type ClientEnd struct {
	network         *Network
	endname, server interface{}
}

func (n *Network) MakeEnd(endname, server interface{}) *ClientEnd {
	return &ClientEnd{n, endname, server}
}

// reach returns nil if a message is lost.
func (e *ClientEnd) reach() (service *Service) {
	e.network.locked(func() {
		if e.network.enabled[e.endname] && !(e.network.isLossy && rand.Intn(10) == 0) {
			service = e.network.services[e.server]
		}
	})
	return service
}

type request struct {
	endname interface{}
	args    []byte
}

func (e *ClientEnd) Call(method string, args, reply interface{}) bool {
	if service := e.reach(); service != nil {
		results := service.dispatch(strings.TrimPrefix(method, "Raft."), request{e.endname, Encode(args)})
		if e.reach() == service {
			Decode(results, reply)
			return true
		}
	}
	time.Sleep(time.Duration(rand.Intn(100)) * time.Millisecond)
	return false
}

type Service struct{ rcvr reflect.Value }

func (svc *Service) dispatch(name string, req request) []byte {
	method, _ := svc.rcvr.Type().MethodByName(name)
	function, args, replyv := method.Func, reflect.New(method.Type.In(1)), reflect.New(method.Type.In(2).Elem())
	Decode(req.args, args.Interface())
	function.Call([]reflect.Value{svc.rcvr, args.Elem(), replyv})
	return Encode(replyv.Interface())
}

func Encode(value interface{}) []byte {
	var encoded bytes.Buffer
	if err := gob.NewEncoder(&encoded).Encode(value); err != nil {
		panic(err)
	}
	return encoded.Bytes()
}

func Decode(encoded []byte, value interface{}) {
	if err := gob.NewDecoder(bytes.NewReader(encoded)).Decode(value); err != nil {
		panic(err)
	}
}
