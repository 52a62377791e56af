package kvraft

import (
	"fmt"
	"testing"
	"time"

	"course.test/labrpc"
	"course.test/models"
)

func start() *labrpc.ClientEnd {
	network := labrpc.MakeNetwork()
	network.MakeEnd("client", 0)
	network.MakeEnd("peer", 1)
	network.Enable("client", true)
	network.AddServer(0, labrpc.ServerOf(StartServer(network.LookupEnds([]string{"peer", "peer", "peer"}))))
	return network.LookupEnd("client")
}

func TestBusyClient(t *testing.T) {
	server, count := start(), 0
	for end := time.Now().Add(time.Second); time.Now().Before(end); {
		server.Call("Server.Count", new(int), &count)
	}
	fmt.Println("requests:", count)
}

func TestBlocked(t *testing.T) {
	server := start()
	go server.Call("Server.Notify", new(int), new(int))
	time.Sleep(time.Second)
	go server.Call("Server.Count", new(int), new(int))
	time.Sleep(5 * time.Second)
	t.Fatal("no answer")
}

func TestPanic(t *testing.T) {
	waiter := 1
	start().Call("Server.Notify", &waiter, new(int))
}

func TestMemory(t *testing.T) { start() }

func TestChecker(t *testing.T) {
	for timeout := time.After(time.Second); ; models.KvModel.Step() {
		select {
		case <-timeout:
			fmt.Println("the check has timed out")
			return
		default:
		}
	}
}
