# The release in development. Tagging v$(RELEASE) releases it.
RELEASE  := 0.5.0
COMMIT   := $(shell contrib/packages/version.sh commit)
VERSION  := $(RELEASE) ($(COMMIT))
# The build tag omits urfave/cli's Markdown renderer, which slows every command's startup.
BUILD    := -tags urfave_cli_no_docs -buildvcs=false -ldflags "-s -w -X 'main.version=$(VERSION)' -X 'fangnetz/internal/cmand/app.version=$(VERSION)'"
# All targets use the same flags, so that they share the build cache.
export GOFLAGS += -trimpath
CLIENTS  := clustat clusvcadm ccs ccs_tool cman_tool fence_tool fence_ack_manual rg_test cmannotifyd mkqdisk lvmconf
DAEMONS  := cmand luci
FUZZTIME ?= 30s
FUZZED   ?= $(UNITS)
SOAK     ?= 1h
SEED     := $(or $(SEED),$(shell od -An -N4 -tu4 /dev/urandom | tr -d ' '))

# All packages but the lab.
UNITS = $(shell go list ./... | grep -v /internal/testing/lab)

.PHONY: all deps build demo test check fuzz simulate bench install packages clean
all: build

# deps: install the Debian packages for `make test`. deps-build, deps-demo and the others
# install only what that target needs; the lists are in internal/testing/lab/deps. No daemon is
# started or enabled.
.PHONY: deps-build deps-demo deps-packages deps-bench deps-images deps-storage
deps:          LISTS := demo packages test
deps-demo:     LISTS := demo
deps-packages: LISTS := packages
deps-bench:    LISTS := demo bench
deps-images:   LISTS := demo packages images
deps-storage:  LISTS := demo packages test storage
deps deps-build deps-demo deps-packages deps-bench deps-images deps-storage:
	@./internal/testing/lab/deps.sh build $(LISTS)

.PHONY: clients daemons
build: clients daemons
clients:
	CGO_ENABLED=0 go build $(BUILD) -o bin/ $(CLIENTS:%=./cmd/%)
daemons:
	CGO_ENABLED=1 go build $(BUILD) -o bin/ $(DAEMONS:%=./cmd/%)

# demo: run the two-node example cluster through migration and failover. KEEP=1 finishes with
# a shell on host1.
demo: deps-demo
	@echo 'Building Fangnetz'
	@$(MAKE) -s build
	@go run ./internal/testing/lab/demo $(if $(KEEP),-keep)

# test: run every test once, and the linters; needs root. JOBS=N limits the lab tests that run
# at a time. RECORD=1 updates the list of slow tests, which start first. PKG=./internal/host/corosync
# and RUN=REGEXP select tests.
test:
	$(MAKE) -s -j2 deps clients # the clients need no Debian package
	$(MAKE) -s daemons
	go run ./internal/testing/suite $(if $(JOBS),-jobs $(JOBS)) $(if $(RECORD),-record) -run '$(value RUN)' $(PKG)

# debian13-test: run `make test`, or TARGET, in a Debian 13 root; PKG, RUN and JOBS apply.
.PHONY: debian13-test
debian13-test:
	@./internal/testing/lab/deps.sh debian13
	./internal/testing/lab/debian13.sh make $(or $(TARGET),test)

# rpm-test: install, upgrade and remove the .rpm in a disposable copy of this host.
.PHONY: rpm-test
rpm-test: deps-packages packages
	go test -count 1 -run '^TestRPMPackage$$' -v ./internal/testing/repo -rpm

# test-unit: run the tests that need neither root nor daemons. Needs only deps-build.
.PHONY: test-unit
test-unit:
	go run ./internal/testing/suite -unit

# soak: inject random faults into three hosts and six VMs for SOAK=1h. SEED=N repeats a run.
.PHONY: soak
soak: deps build
	go test -run '^TestSoak$$' -v -timeout 0 ./internal/testing/lab -soak $(SOAK) -seed $(SEED)

# vm-test: test the package on two stock Debian VMs with systemd and AppArmor. vm-test-tutorial
# runs docs/install.md, and vm-test-storage the example with bonds, iSCSI and shared LVM. Both
# include a power cut and an upgrade. DEBIAN=trixie selects Debian 13. UPDATE=1 writes the output
# into the documents. Takes up to an hour without KVM.
DEBIAN ?= bookworm
VMTEST  = go run ./internal/testing/lab/vmtest -debian $(DEBIAN) $(if $(UPDATE),-update)
.PHONY: images vm-test vm-test-tutorial vm-test-storage
images: deps-images
	./internal/testing/lab/images.sh $(DEBIAN)
vm-test: vm-test-tutorial vm-test-storage
vm-test-tutorial: images packages
	$(VMTEST) docs/install.md internal/testing/lab/vmtest/after.md
vm-test-storage: images packages
	$(VMTEST) internal/testing/lab/vmtest/storage.md

# systemd-test: test cmand and its services under systemd in two stock Debian 12 containers.
# Takes a few minutes; the first run also builds the disk images.
.PHONY: systemd-test
systemd-test: images packages
	$(VMTEST) -containers internal/testing/lab/vmtest/systemd.md

# shutdown-test: power three containers with systemd off and on, with a guest that needs 50 s to shut down.
.PHONY: shutdown-test
shutdown-test: images packages
	$(VMTEST) -containers -hosts 3 internal/testing/lab/vmtest/shutdown.md

# storage-test: test DLM, shared LVM, GFS2, DRBD and NFS under faults, on emulated hosts with their own kernels,
# and Ceph on namespace hosts.
.PHONY: storage-test
storage-test: deps-storage build
	go test -run '^TestStorage(VMs|Resources|Faults|FenceSCSI|Sanlock|NFS|DRBD|Anvil|Ceph|LibvirtdService)$$' -v -timeout 0 ./internal/testing/lab -storage

# fault-test: late, failing, full and hung storage, lost uplinks and crash loops, on three nodes.
.PHONY: fault-test
fault-test: deps build
	go test -run '^TestFaultMatrix' -v -timeout 0 ./internal/testing/lab -faults

# stalls: hang each component that cmand depends on, one at a time, for STALL.
STALL ?= 60s
.PHONY: stalls
stalls: deps build
	go test -run '^TestStalls$$' -v -timeout 0 ./internal/testing/lab -stall $(STALL)

# upgrade-test: rolling upgrades from the previous release, with each kind of quorum.
.PHONY: upgrade-test
upgrade-test: deps build
	go test -run '^TestUpgrade(Matrix|UnusedDisk)$$' -v -timeout 30m ./internal/testing/lab -upgrade-matrix

# definition-test: a VM in an /etc/libvirt/qemu that the nodes share.
.PHONY: definition-test
definition-test: deps build
	go test -run '^TestSharedDefinitions$$' -v ./internal/testing/lab -shared-definitions

# migration-faults: kill each process that a migration uses, with parallel streams and with the relay.
.PHONY: migration-faults
migration-faults: deps build
	go test -run '^TestMigrationFaults$$' -v -timeout 30m ./internal/testing/lab -migration-kills

# timeouts: a one-way link at tokens of 3, 10 and 20 s, and a hung corosync. About 30 minutes.
.PHONY: timeouts
timeouts: deps build
	go test -run '^(TestDeaf|TestHungCorosync)$$' -v -timeout 0 ./internal/testing/lab -timeouts

# rebuild-test: rebuild a cluster from one backup, then remove nodes and release a VM.
.PHONY: rebuild-test
rebuild-test: deps build
	go test -run '^TestRebuild$$' -v ./internal/testing/lab -rebuild

# quorum-test: a quorum disk through splits, heuristics, frozen nodes, and lost or hung storage.
.PHONY: quorum-test
quorum-test: deps build
	go test -run '^TestDiskMatrix' -v -timeout 0 ./internal/testing/lab -qdisk

# luci-test: the VMs page and the cluster shutdown in Chromium, then the console, screenshot and
# usage of a real guest. SHOTS=DIRECTORY saves pictures of the pages.
.PHONY: luci-test
luci-test: deps build
	go test -count 1 -run '^TestManyVMsInABrowser$$' ./internal/web/luci -many-vms $(if $(SHOTS),-shots $(abspath $(SHOTS)))
	go test -run '^TestGuestAccess$$' -v ./internal/testing/lab -guest-access

# check: run the formatter and the linters. -race shares compiled packages with the tests.
check:
	@! gofmt -l cmd internal | grep . >&2
	go vet -race ./...
	GOFLAGS='$(GOFLAGS) -race' $$(go tool -n staticcheck) ./...
	go mod tidy -diff

# fuzz: run every fuzz test of the packages in FUZZED for FUZZTIME: a duration, or a count
# such as 20000x, which cannot time out under load.
fuzz:
	@set -e; for pkg in $(FUZZED); do \
		for f in $$(go test -list '^Fuzz' $$pkg | grep '^Fuzz'); do \
			go test -run '^$$' -fuzz "^$$f\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 10x $$pkg; \
		done; \
	done

# simulate: run SEEDS random cluster simulations, starting at seed FROM.
SEEDS ?= 100000
FROM  ?= 1
simulate:
	go test -timeout 0 -v -run '^TestSchedules$$' ./internal/testing/sim -seeds $(SEEDS) -from $(FROM)

# bench: measure the figures of docs/performance.md, one benchmark at a time; needs root.
.PHONY: bench-status bench-migration bench-failover bench-fullhost bench-scale bench-token bench-records bench-dlm bench-luci bench-micro
LAB_BENCH := go test ./internal/testing/lab -run '^$$' -timeout 40m -bench
bench:
	@$(MAKE) -s -j1 bench-status bench-migration bench-failover bench-fullhost bench-scale bench-token bench-records bench-dlm bench-luci
bench-status: deps-bench build
	$(LAB_BENCH) '^BenchmarkStatus$$' -benchtime 31x
bench-migration: deps-demo build
	$(LAB_BENCH) '^BenchmarkMigration$$' -benchtime 5x
	$(LAB_BENCH) '^BenchmarkMigrationLatency$$' -benchtime 3x
bench-failover: deps-bench build
	$(LAB_BENCH) '^BenchmarkFailover$$/$(ONLY)' -benchtime 1x -count $(or $(COUNT),3)
bench-fullhost: deps-bench build
	$(LAB_BENCH) '^BenchmarkFullHost$$/$(ONLY)' -benchtime 1x -count $(or $(COUNT),3)
.PHONY: token-hold
token-hold: deps-demo build
	$(LAB_BENCH) '^BenchmarkTokenHold$$' -benchtime 1x -timeout 0 $(TOKEN:%=-hold-token %) $(HOLD:%=-hold %)
bench-records: deps-demo build
	$(LAB_BENCH) '^BenchmarkReplication$$' -benchtime 9x
	$(LAB_BENCH) '^BenchmarkIdle$$' -benchtime 3x
bench-dlm: deps-demo build
	$(LAB_BENCH) '^BenchmarkDLMAnswer$$' -benchtime 5x
bench-luci:
	go test ./internal/web/luci -run '^$$' -bench '^BenchmarkStatusPage$$' -benchtime 20x -count 3
bench-scale:
	go test ./internal/core/rgmanager -run '^$$' -bench '^Benchmark(NodeDeath|Recovery|Replica|Placement|Protection)$$' -benchtime 5x -count 3
	go test -p 1 ./internal/admin/confcheck ./internal/admin/scenario -run '^$$' -bench '^Benchmark(Check|Failover)$$' -benchtime 3x -count 3
bench-token: deps-demo build
	$(LAB_BENCH) '^BenchmarkToken$$' -benchtime 3x

# bench-micro: run the benchmarks of all packages except the lab.
bench-micro:
	go test -run '^$$' -bench . -benchmem $(UNITS)

# startup: compare the run time of clustat with that of an empty Go program.
.PHONY: startup
startup:
	go test -run '^$$' -bench '^BenchmarkProcess$$' -benchtime 300x ./cmd/clustat

# pictures: regenerate the documentation's screenshots with Chromium and an in-memory cluster.
.PHONY: pictures
pictures:
	go test -count 1 -run '^TestPictures$$' ./internal/web/luci -shots $(CURDIR)/docs/pictures -only trouble,trouble-phone,vms,service,drain,review,unfenced

# install: install the packages' contents on this host or under DESTDIR. Existing
# configuration is kept. Debian's fence_ack_manual is renamed.
DEFAULTS := /etc/default
PAM      := common-auth:common-account# what /etc/pam.d/luci includes
INITD    := /etc/init.d
ZSH      := /usr/share/zsh/vendor-completions
LOGS     := *.log
LINKS    := ccs_sync:ccs ccs_config_dump:ccs_tool ccs_config_validate:ccs_tool ccs_test:ccs_tool fence_node:fence_tool fence_check:fence_tool group_tool:fence_tool
DOC      := $(DESTDIR)/usr/share/doc/fangnetz
BASH     := $(DESTDIR)/usr/share/bash-completion/completions
SYSTEMD  := $(DESTDIR)/usr/lib/systemd/system
install: build
	[ -n '$(DESTDIR)' ] || ! command -v dpkg-divert >/dev/null || contrib/packages/deb/preinst install
	install -D -m 755 -t $(DESTDIR)/usr/sbin $(CLIENTS:%=bin/%) $(DAEMONS:%=bin/%)
	install -m 755 contrib/agents/clulog $(DESTDIR)/usr/sbin
	install -D -m 644 -t $(DESTDIR)/usr/share/cluster contrib/agents/ocf-shellfuncs
	install -d $(DESTDIR)/usr/share/man/man5 $(DESTDIR)/usr/share/man/man8
	for p in man/*; do gzip -9n <$$p >$(DESTDIR)/usr/share/man/man$${p##*.}/$${p##*/}.gz; done
	for c in $(CLIENTS) $(DAEMONS); do install -D -m 644 contrib/completion/$$c.bash $(BASH)/$$c; done
	install -D -m 644 -t $(DESTDIR)$(ZSH) contrib/completion/_*
	for l in $(LINKS); do ln -sf $${l#*:} $(DESTDIR)/usr/sbin/$${l%:*}; ln -sf $${l#*:} $(BASH)/$${l%:*}; done
	install -d $(DESTDIR)/usr/bin && ln -sf ../sbin/ccs $(DESTDIR)/usr/bin/ccs_sync # its path in RHCS
	install -D -m 644 -t $(SYSTEMD) contrib/systemd/*.service contrib/systemd/*.socket
	install -D -m 644 -t $(SYSTEMD)/cmand.service.d contrib/systemd/cmand.service.d/*
	install -D -m 644 -t $(SYSTEMD)/session-.scope.d contrib/systemd/session-.scope.d/*
	install -D -m 644 -t $(SYSTEMD)/dlm.service.d contrib/systemd/dlm.service.d/*
	for u in lvmlockd lvmlocks; do install -D -m 644 -t $(SYSTEMD)/$$u.service.d contrib/systemd/lvmlockd.service.d/*; done
	for l in cman rgmanager; do ln -sf cmand.service $(SYSTEMD)/$$l.service; done
	install -D -m 644 contrib/systemd/cmand.sysusers $(DESTDIR)/usr/lib/sysusers.d/cmand.conf
	install -D -m 644 contrib/systemd/cmand.tmpfiles $(DESTDIR)/usr/lib/tmpfiles.d/cmand.conf
	install -D -m 644 -t $(DESTDIR)/usr/lib/firewalld/services contrib/firewalld/*
	install -D -m 755 -t $(DESTDIR)/usr/lib/fangnetz contrib/etc/init contrib/etc/fence-peer
	install -d $(DESTDIR)$(INITD)
	for l in cman qdiskd rgmanager clvmd gfs2 luci; do ln -sf /usr/lib/fangnetz/init $(DESTDIR)$(INITD)/$$l; done
	install -D -m 644 -t $(DOC) README.md SECURITY.md CHANGELOG.md docs/*.md
	sed -i -E 's,\]\((docs|\.\.)/,](,g' $(DOC)/*.md
	install -D -m 644 -t $(DOC)/pictures docs/pictures/*
	install -m 644 contrib/prometheus/fangnetz.rules.yml contrib/grafana/fangnetz.json $(DOC)
	install -D -m 755 -t $(DOC)/alert contrib/alert/*
	install -D -m 644 -t $(DESTDIR)/usr/share/snmp/mibs contrib/snmp/REDHAT-CLUSTER-MIB.txt
	install -m 644 LICENSE $(DOC)/copyright
	[ -d $(DESTDIR)/etc/cluster ] || install -d -m 750 $(DESTDIR)/etc/cluster
	install -m 640 contrib/etc/cluster.conf.example $(DESTDIR)/etc/cluster
	for f in cman luci; do [ -e $(DESTDIR)$(DEFAULTS)/$$f ] || install -D -m 644 contrib/etc/$$f $(DESTDIR)$(DEFAULTS)/$$f; done
	install -d $(DESTDIR)/etc/pam.d
	[ -e $(DESTDIR)/etc/pam.d/luci ] || sed 's/AUTH/$(firstword $(subst :, ,$(PAM)))/; s/ACCOUNT/$(lastword $(subst :, ,$(PAM)))/' contrib/etc/luci.pam >$(DESTDIR)/etc/pam.d/luci
	install -d $(DESTDIR)/etc/logrotate.d
	[ -e $(DESTDIR)/etc/logrotate.d/cmand ] || sed 's,/\*\.log,/$(LOGS),' contrib/etc/logrotate >$(DESTDIR)/etc/logrotate.d/cmand
	[ -n '$(DESTDIR)' ] || ! command -v systemd-sysusers >/dev/null || { systemd-sysusers cmand.conf && systemd-tmpfiles --create cmand.conf; }

# packages: build a reproducible .deb and .rpm in dist/. Between releases, the version
# includes the commit's time and hash.
PACKAGED = $(shell contrib/packages/version.sh package $(RELEASE))
packages: export SOURCE_DATE_EPOCH := $(shell contrib/packages/version.sh time)
packages: build
	rm -rf dist
	umask 022 && $(MAKE) -s -o build install DESTDIR=dist/deb
	install -D -m 755 -t dist/deb/DEBIAN contrib/packages/deb/p*
	contrib/packages/deb/control.sh dist/deb '$(PACKAGED)' >dist/deb/DEBIAN/control
	cd dist/deb && find etc -type f -printf '/%p\n' | sort >DEBIAN/conffiles && find usr -type f -exec md5sum {} + | sort -k 2 >DEBIAN/md5sums
	dpkg-deb -Zzstd -z3 --root-owner-group --build dist/deb dist
	rpmbuild --quiet -bb --build-in-place --define 'released $(PACKAGED)' --define '_topdir $(CURDIR)/dist/rpm' \
		--define '_rpmdir $(CURDIR)/dist' --define '_build_name_fmt %%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm' contrib/packages/rpm/fangnetz.spec
	rm -rf dist/deb dist/rpm

clean:
	rm -rf bin dist
