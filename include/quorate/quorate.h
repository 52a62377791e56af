// The C++ library in one header: nodes, typed and untyped state machines, sessions and clients.
//
// The core (quorate/raft/raft.h), the test tools (quorate/testing.h, quorate/conformance.h) and the
// C interface (quorate/c.h) have their own headers.
#pragma once

#include "quorate/client.h"
#include "quorate/memory_machine.h"
#include "quorate/node.h"
#include "quorate/session.h"
#include "quorate/typed.h"
