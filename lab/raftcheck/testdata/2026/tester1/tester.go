// Package tester has the names of the course's package of 2026 at the places that raftcheck edits or
// uses. It cannot start processes, so it works only with raftcheck.
package tester

import (
	"sync/atomic"

	"course.test/labrpc"
	"course.test/tester1/sockrpc"
)

type (
	Tgid         int
	Persister    struct{ atomic.Value }
	TesterClnt   struct{}
	FstartServer func(*TesterClnt, []*labrpc.ClientEnd, Tgid, int, *Persister) []any
)

var rpcc *sockrpc.RPCClnt

func newTesterClnt(*sockrpc.RPCClnt) *TesterClnt { return nil }
func sockctl(name string) string                 { return "control of " + name }

// A DaemonSrv is the server's side of the connection to the tester.
type DaemonSrv struct {
	endName       string
	ch            chan *Persister
	persister     *Persister
	rpcc          *sockrpc.RPCClnt
	rpcs, rpcsCtl *sockrpc.RPCSrv
}

func (d *DaemonSrv) Boot(saved []byte, _ *bool) {
	persister := &Persister{}
	if saved != nil {
		persister.Store(saved)
	}
	d.ch <- persister
	<-d.ch
}

func (d *DaemonSrv) Halt(_ bool, saved *[]byte) {
	d.rpcs.Close()
	*saved = d.persister.Load().([]byte)
}

// A DaemonClnt is the tester's side.
type DaemonClnt struct {
	srv      int
	endName  string
	rpccClnt *sockrpc.RPCClnt
}

func runDaemon(network *labrpc.Network, program string, flags []string, tester string, group Tgid, me int,
	endNames []string) (*DaemonClnt, error) {
	panic("the tester starts a process")
}

func (d *DaemonClnt) kill() { panic("the tester kills a process") }

type ServerGrp struct {
	daemons [3]*DaemonClnt
	saved   [3][]byte
}

func (g *ServerGrp) StartServer(network *labrpc.Network, i int, name string, endNames []string) {
	g.daemons[i], _ = runDaemon(network, "raft1d", nil, "tester", 0, i, endNames)
	g.daemons[i].rpccClnt.RPCMarshall("DaemonSrv.Boot", g.saved[i], new(bool))
	network.AddServer(name, labrpc.MakeServer())
}

func (g *ServerGrp) StopServer(i int) {
	g.daemons[i].rpccClnt.RPCMarshall("DaemonSrv.Halt", true, &g.saved[i])
	g.daemons[i].kill()
}

func (g *ServerGrp) Call(i int, method string, args, reply any) {
	sockrpc.NewRPCClnt("tester", g.daemons[i].endName).RPCMarshall(method, args, reply)
}
