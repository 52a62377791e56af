package raft

import (
	"course.test/labrpc"
	tester "course.test/tester1"
)

type Persister = tester.Persister

type service struct{ raft *Raft }

func (s *service) Start(command *int, _ *bool) { s.raft.Start(*command) }

func NewRfsrv(_ *tester.TesterClnt, ends []*labrpc.ClientEnd, _ tester.Tgid, me int, persister *Persister) []any {
	applyCh := make(chan ApplyMsg)
	rf := Make(ends, me, persister, applyCh)
	go func() {
		for m := range applyCh {
			onApply(me, rf, m)
		}
	}()
	return []any{rf, &service{rf}}
}
