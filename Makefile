# SPDX-License-Identifier: Apache-2.0
#
# Common tasks. Each target installs the Debian packages that it needs (tools/install_deps.sh), so it works on a fresh
# Debian 12 or 13 with the compiler, CMake and Python of docs/versions.md.
# CMake does the building (CMakePresets.json). With ZRAFT_WERROR=ON, a warning stops it.
SHELL := /bin/bash
JOBS ?= $(shell nproc)
MINUTES ?= 2
SECONDS_EACH ?= 10
FROM ?=
LEADER_KILLS ?=
SUITE ?=
RUN ?=
SYSTEMS ?=
SPHINX = sphinx==9.2.0 myst-parser==5.2.1 furo==2025.12.19

.DEFAULT_GOAL := help
# The targets share one build directory.
.NOTPARALLEL:
.PHONY: help demo build test docs packages test-packages test-upgrade test-etcd sim chaos mutants fuzz clean
.PHONY: bench-build bench-all bench-peers bench-micro profile test-aarch64 test-library test-platforms check-model
.PHONY: test-package-upgrade test-systems test-extended

help:
	@echo "make demo          run three nodes on this machine and kill the leader, until Ctrl-C (ONCE=1: end by itself)"
	@echo "make test          run the main tests, with the build of the demo unless there is a release"
	@echo "make test-extended build a release, and run the other tests: slow ones, and those with a browser or Prometheus"
	@echo "make build         build a release: build/release/bin/{zraftd,zraft,zraft-sim}"
	@echo "make docs          build the manual as a site with search: build/docs/html/index.html"
	@echo "make packages      build Debian packages, an archive for other systems, and a wheel: build/packages/"
	@echo "make test-packages install and use them in a new Debian; needs root"
	@echo "make test-library  build the counter of README.md in a new Debian with few packages; needs root"
	@echo "make test-platforms build and test on each system of docs/versions.md, or on SYSTEMS=NAMES; needs root"
	@echo "make test-upgrade  run the examples of earlier builds, and upgrade nodes from another commit: FROM=COMMIT"
	@echo "make test-package-upgrade  the same, and the packages in etcd's place under a real systemd; needs root"
	@echo "make test-etcd     run the tests of etcd and its clients; LEADER_KILLS=10: kill the leader every 10 s"
	@echo "                   SUITE=etcd-common: only this suite; RUN=TestKVPut: only these of its tests"
	@echo "make test-aarch64  cross-compile the tests of the libraries, and run them under qemu-user; needs root"
	@echo "make sim           run the simulator for MINUTES=$(MINUTES)"
	@echo "make check-model   search the core within large bounds (MINUTES=30, 8 GB), and with each three features"
	@echo "make chaos         run real nodes under faults for MINUTES=$(MINUTES); needs root"
	@echo "make mutants       reintroduce known bugs one at a time, and show which test finds each (40 minutes)"
	@echo "make fuzz          run each fuzzer for SECONDS_EACH=$(SECONDS_EACH)"
	@echo "make bench-all     measure all of bench/results.md again (140 minutes)"
	@echo "make bench-peers   compare the speed with other Raft libraries, etcd, ZooKeeper and redis (25 minutes)"
	@echo "make bench-micro   measure the processor time of the steps of a write"
	@echo "make profile       draw a flame graph of the leader under load: build/bench/leader.svg"
	@echo "make clean         remove build/"

# A first configuration excludes the tests. An existing one stays, unless it is a quick one; only ZRAFT_WERROR always
# follows the environment. One that has failed, because a library was missing, has written no build.ninja.
IS_CONFIGURED = test -f build/release/build.ninja
RECONFIGURE = cmake -DZRAFT_WERROR=$(ZRAFT_WERROR) build/release
CONFIGURE = if ! $(IS_CONFIGURED); then cmake --preset release --fresh -DZRAFT_TESTS=OFF; \
	elif grep -q '^ZRAFT_QUICK:BOOL=ON' build/release/CMakeCache.txt; then cmake --preset release; \
	else $(RECONFIGURE); fi >/dev/null

# The tools for the package for Python come from PyPI. Without them, the rest is still built and tested.
WITH_PYTHON = -DZRAFT_PYTHON="$$(tools/python_env.sh || echo 'make: leaves out the package for Python' >&2)"

# Without a release, `demo` and `test` share a quick build, which all other targets replace.
CONFIGURE_QUICKLY = if $(IS_CONFIGURED); then $(RECONFIGURE) $(1); \
	else cmake --preset release --fresh -DZRAFT_QUICK=ON -DZRAFT_TESTS=OFF $(1); fi >/dev/null

# zraft_c is built too, so that the result can be installed.
demo:
	@tools/install_deps.sh build
	@$(call CONFIGURE_QUICKLY)
	@cmake --build --preset release -j $(JOBS) --target zraftd zraft-cli zraft_c
	@ONCE=$(ONCE) tools/demo.sh

build:
	@tools/install_deps.sh build test
	@cmake --preset release -DZRAFT_TESTS=ON $(WITH_PYTHON)
	@cmake --build --preset release -j $(JOBS)

test:
	@tools/install_deps.sh build test
	@$(call CONFIGURE_QUICKLY,-DZRAFT_TESTS=ON $(WITH_PYTHON))
	@cmake --build --preset release -j $(JOBS) --target main_tests
	@ctest --preset release -j $(JOBS) --label-exclude extended

test-extended:
	@tools/install_deps.sh extended_test
	@$(MAKE) --no-print-directory build
	@ctest --preset release -j $(JOBS) --label-regex extended

docs:
	@tools/install_deps.sh docs
	@$$(tools/python_env.sh $(SPHINX)) tools/manual_site.py build/docs
	@tools/reference.sh build/docs/html/api
	@echo "build/docs/html/index.html"

packages:
	@tools/install_deps.sh build packages
	@$(CONFIGURE)
	@cmake --build --preset release -j $(JOBS) --target zraftd zraft-cli zraft_c
	@rm -rf build/packages && cd build/release && cpack
	@tools/etcd_package.sh build/packages
	@tools/archive.sh build/release build/packages
	@tools/wheel.sh build/packages

test-packages: packages
	@tools/install_deps.sh package_test
	@test/packages_test.sh build/packages

test-library:
	@tools/install_deps.sh package_test
	@test/library_test.sh

test-platforms test-systems:
	@test/platforms/run.sh $(SYSTEMS)

# The other commit is built in a clone, build/upgrade, with little optimisation. Releases before 0.7.0 are built as
# they were published, with Debian's compiler.
test-upgrade:
	@test -n "$(FROM)" || { echo "test-upgrade: name another commit: make test-upgrade FROM=COMMIT" >&2; exit 2; }
	@tools/install_deps.sh build test
	@$(CONFIGURE)
	@cmake --build --preset release -j $(JOBS) --target zraftd zraft-cli zraft_c
	@test/released_test.py build/release
	@test -d build/upgrade || git clone --quiet --shared . build/upgrade
	@git -C build/upgrade checkout --quiet $$(git rev-parse $(FROM))
	@build/upgrade/tools/install_deps.sh build
	@cd build/upgrade && { test -f tools/install_toolchain.sh || export CC=/usr/bin/gcc CXX=/usr/bin/g++; } && \
		cmake --preset release -DZRAFT_TESTS=OFF -DZRAFT_WERROR=OFF \
		-DCMAKE_CXX_FLAGS_RELWITHDEBINFO=-Og >/dev/null && \
		cmake --build --preset release -j $(JOBS) --target zraftd zraft-cli
	@test/upgrade_test.py build/upgrade/build/release/bin build/release/bin

test-package-upgrade: test-upgrade
	@tools/install_deps.sh packages package_test
	@for tree in build/upgrade .; do (cd $$tree && rm -rf build/packages && cd build/release && \
		cpack -D 'CPACK_COMPONENTS_ALL=server;cli' && ../../tools/etcd_package.sh ../packages) || exit; done
	@test/package_upgrade_test.sh build/upgrade/build/packages build/packages

# The tests come from the registries of their languages, into build/etcd. RUN is a regular expression, so it reaches
# the script without expansion by make or the shell.
unexport RUN
WITH_GO = PATH=$$(tools/install_go.sh):$$PATH
test-etcd: export TEST_PATTERN := $(value RUN)
test-etcd:
	@tools/install_deps.sh build test etcd_test
	@$(CONFIGURE)
	@cmake --build --preset release -j $(JOBS) --target zraftd zraft-cli
ifeq ($(SUITE)$(value RUN),)
	@$(WITH_GO) go -C tools/harness/load test .
	@$(WITH_GO) test/suites/comparisons/certificates.py --rounds 300
	@$(WITH_GO) test/suites/comparisons/beside.py
	@$(WITH_GO) test/suites/comparisons/versions.py --requests 3000 --seed 1
	@$(WITH_GO) test/suites/migration/restore.py
	@$(WITH_GO) test/suites/migration/move_in.py
	@$(WITH_GO) test/suites/runbooks/runbooks.py --seed 1 --rounds 6
	@REAL_ETCD=$$(echo build/etcd/programs-v3.7*/etcd) python3 test/system/etcd_cluster_test.py
endif
	@$(WITH_GO) test/suites/run.py $(if $(LEADER_KILLS),--kill $(LEADER_KILLS)) \
		$(if $(value RUN),--run "$$TEST_PATTERN") $(SUITE)

test-aarch64:
	@test/platforms/run.sh aarch64

sim: build
	@build/release/bin/zraft-sim --minutes $(MINUTES)

check-model:
	@tools/install_deps.sh build test
	@cmake --preset release -DZRAFT_TESTS=ON >/dev/null
	@cmake --build --preset release -j $(JOBS) --target zraft-model
	@build/release/bin/zraft-model --minutes $(if $(filter file,$(origin MINUTES)),30,$(MINUTES)) large
	@seq $(JOBS) | xargs -P $(JOBS) -I PART build/release/bin/zraft-model --minutes 120 --part PART/$(JOBS) triples \
		>build/triples.log || { grep -v ': clean' build/triples.log; exit 1; }
	@echo "triples: $$(wc -l <build/triples.log) searches are clean"

chaos: build
	@tools/install_deps.sh chaos
	@test/chaos/run.py --minutes $(MINUTES)

mutants:
	@tools/install_deps.sh build test clang
	@test/mutants/run.py --simulator 30 --write

fuzz:
	@tools/install_deps.sh build clang
	@cmake --preset fuzz
	@cmake --build --preset fuzz -j $(JOBS)
	@fuzz/run.sh $(SECONDS_EACH)

bench-build:
	@tools/install_deps.sh build bench
	@$(CONFIGURE)
	@cmake $(WITH_PYTHON) build/release >/dev/null
	@cmake --build --preset release -j $(JOBS) --target zraftd zraft-cli embedded counter_load core_load slow_link \
		floor_load example_sqlite zraft_python

bench-all: bench-build
	@$(WITH_GO) bench/run_all.py

bench-peers: bench-build
	@$(WITH_GO) bench/libraries.py --write
	@bench/peers.py --sizes --scale --write

bench-micro:
	@tools/install_deps.sh build micro
	@$(CONFIGURE)
	@cmake --build --preset release -j $(JOBS) --target micro
	@build/release/bin/micro

profile: bench-build
	@tools/install_deps.sh profile
	@bench/flame_graph.py

clean:
	@rm -rf build
