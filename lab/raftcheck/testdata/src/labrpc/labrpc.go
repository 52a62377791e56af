// Package labrpc is a small network for the tests of raftcheck. It has the names of the course's
// package at the places that raftcheck edits.
package labrpc

import (
	"bytes"
	"encoding/gob"
	"log"
	"math/rand"
	"reflect"
	"strings"
	"sync"
	"time"
)

type Network struct {
	mu       sync.Mutex
	isLossy  bool
	ends     map[interface{}]*ClientEnd
	enabled  map[interface{}]bool
	services map[interface{}]*Service
}

func MakeNetwork() *Network {
	return &Network{ends: map[interface{}]*ClientEnd{}, enabled: map[interface{}]bool{}, services: map[interface{}]*Service{}}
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

func (n *Network) AddServer(name interface{}, server *Server) {
	n.locked(func() { n.services[name] = server.services[0] })
}

// A Server gives all requests to its first service.
type Server struct{ services []*Service }

func MakeServer() *Server                       { return &Server{} }
func (s *Server) AddService(service *Service)   { s.services = append(s.services, service) }
func MakeService(receiver interface{}) *Service { return &Service{reflect.ValueOf(receiver)} }

func ServerOf(receiver interface{}) *Server {
	server := MakeServer()
	server.AddService(MakeService(receiver))
	return server
}

type ClientEnd struct {
	network         *Network
	endname, server interface{}
}

func (n *Network) MakeEnd(endname, server interface{}) {
	n.locked(func() { n.ends[endname] = &ClientEnd{n, endname, server} })
}

func (n *Network) LookupEnd(endname interface{}) (end *ClientEnd) {
	n.locked(func() { end = n.ends[endname] })
	return end
}

func (n *Network) LookupEnds(endnames []string) (ends []*ClientEnd) {
	for _, name := range endnames {
		ends = append(ends, n.LookupEnd(name))
	}
	return ends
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
	endname  interface{}
	argsType reflect.Type
	args     []byte
}

func (e *ClientEnd) Call(method string, args, reply interface{}) bool {
	if service := e.reach(); service != nil {
		// As in the course, the handler has its own goroutine.
		req, done := request{e.endname, reflect.TypeOf(args), Encode(args)}, make(chan []byte)
		go func() { done <- service.dispatch(method[strings.Index(method, ".")+1:], req) }()
		if results := <-done; e.reach() == service {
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
	function, args, replyv := method.Func, reflect.New(req.argsType), reflect.New(method.Type.In(2).Elem())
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
		log.Fatal(err)
	}
}
