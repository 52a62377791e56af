# Commands for users. ./dev has those for developers.

.DEFAULT_GOAL := help
.PHONY: help setup demo counter build run play docs test release clean
MAKEFLAGS += --no-print-directory

# Says how long a command takes that needs these minutes of CPU time.
duration = jobs=$$(scripts/jobs 2>/dev/null) && \
  echo "The first time, this takes about $$(($(1) / jobs + 2)) minutes with $$jobs parallel jobs." || true

help:
	@echo "Quorate: Raft in C++, as a library and as an etcd-compatible server."
	@echo "On Debian and Ubuntu, these commands install the libraries that they need. You need GCC 16 and CMake 4.4."
	@echo
	@echo "  make demo    simulate an election, writes and a failover, and run our port of the MIT 6.5840 tests"
	@echo "  make play    build the playground and open it in a browser"
	@echo "  make counter build the library and the README's replicated counter (build/bin/counter)"
	@echo "  make run     build and start a three-member cluster on this machine; Ctrl-C stops it"
	@echo "  make build   build the server (build/quorate), the test tool (build/quorate-lab) and the examples (build/bin/)"
	@echo "  make test    run the unit tests, the course, short simulations, and real servers with real clients"
	@echo "  make docs    build the documentation as a site with search (build/site/)"
	@echo "  make release put static binaries, Debian packages, an image and a Helm chart into dist/"
	@echo "  make setup   install all packages for building, testing and linting"
	@echo "  make clean   remove build/"
	@echo
	@echo "./dev --help lists the commands for developers. The documentation begins in docs/README.md."

setup:
	@scripts/setup

demo:
	@echo "This checks for missing packages, and compiles the Raft core with its tools, which takes a minute or two."
	@scripts/setup core
	@./dev build --without-server release quorate-lab
	@scripts/demo build/quorate-lab

counter:
	@echo "This checks for missing packages, and compiles the library, which takes about three minutes."
	@scripts/setup core
	@./dev build --without-server release example_counter

build:
	@echo "This checks for missing packages, and compiles the programs, the library and the examples."
	@$(call duration,20)
	@scripts/setup build
	@./dev build release quorate quorate-lab-server quorate_libraries examples

# PORT is the client port of the first server. `exec` makes the script a child of make, so that it stops when make is
# killed.
run:
	@echo "This checks for missing packages, compiles the server, and starts three members on this machine."
	@$(call duration,13)
	@scripts/setup build
	@./dev build release quorate
	@exec scripts/run --port $(or $(PORT),2379) build/quorate

play:
	@scripts/setup wasm
	@lab/playground/wasm/build.py build
	@exec lab/playground/serve.py build $(or $(PORT),8379)

docs:
	@scripts/setup docs wasm
	@lab/playground/wasm/build.py build
	@/usr/bin/python3 -m mkdocs build
	@echo "To read the site at http://127.0.0.1:8000, run: python3 -m http.server -b 127.0.0.1 -d build/site"

# The first step of the tests would build these targets too, but without showing the progress.
test:
	@echo "This checks for missing packages, compiles everything, and runs unit tests, simulations and real servers."
	@$(call duration,40)
	@scripts/setup build test
	@./dev build release quorate quorate-lab-server all_tests
	@./dev test -L user

# SIGNING_KEY names the key of GnuPG that signs the checksums.
release:
	@scripts/setup build wasm release
	@scripts/release $(if $(SIGNING_KEY),--key '$(SIGNING_KEY)')

clean:
	@rm -rf build
