# The release in development. CONTRIBUTING.md describes how to release it.
RELEASE  := 0.13.0
COMMIT   := $(shell contrib/packages/version.sh commit 2>/dev/null)
VERSION  := $(RELEASE) ($(COMMIT))
# The build tag omits urfave/cli's Markdown renderer, which slows every command's startup.
TAGS     := -tags urfave_cli_no_docs
BUILD    := $(TAGS) -buildvcs=false -ldflags "-s -w -X 'main.version=$(VERSION)' -X 'fangnetz/internal/cmand/app.version=$(VERSION)'"
# All targets use the same flags, so that they share the build cache. The programs are stripped,
# so compiling debug information would only cost time.
export GOFLAGS += -trimpath -gcflags=all=-dwarf=false
# The programs contain Go's standard library, and so need its security fixes. Distributions turn off go.mod's choice.
GOTOOLCHAIN ?= $(shell sed -n 's/^toolchain //p' go.mod)
export GOTOOLCHAIN := $(GOTOOLCHAIN)
CLIENTS  := clustat clusvcadm ccs ccs_tool cman_tool fence_tool fence_ack_manual rg_test cmannotifyd mkqdisk lvmconf
DAEMONS  := cmand luci

# ARCH=arm64 cross-builds on x86-64, into bin/arm64 and dist/arm64.
ARCH  :=
CROSS := $(if $(ARCH),$(filter-out $(shell go env GOHOSTARCH),$(ARCH)))
BIN   := bin$(CROSS:%=/%)
DIST  := dist$(CROSS:%=/%)
ifeq ($(CROSS),arm64)
export PKG_CONFIG_SYSROOT_DIR := /var/cache/fangnetz-platforms/arm64
export PKG_CONFIG_LIBDIR := $(PKG_CONFIG_SYSROOT_DIR)/usr/lib/aarch64-linux-gnu/pkgconfig
export CC := aarch64-linux-gnu-gcc --sysroot=$(PKG_CONFIG_SYSROOT_DIR)
export GOARCH := arm64
export CGO_ENABLED := 1
else ifneq ($(CROSS),)
$(error cannot cross-build for ARCH=$(ARCH); use ARCH=arm64)
endif

# The goals that build stop here if they could not finish. The others, such as deps, also work in another user's clone.
GOALS := $(or $(MAKECMDGOALS),all)
ifneq ($(filter all build clients daemons install packages deb rpm demo test test-slow test-long test-search token-hold bench%,$(GOALS)),)
OBSTACLE := $(shell contrib/packages/obstacle.sh bin $(if $(filter packages deb rpm,$(GOALS)),dist))
$(if $(OBSTACLE),$(error $(OBSTACLE)))
endif
# What root writes goes to the owner of the clone, who could otherwise not build again.
HAND_BACK = [ -O . ] || chown -fhR --reference=. $(1) || true

# All packages but the lab.
UNITS = $(shell go list ./... | grep -v /internal/testing/lab)

.PHONY: all build demo test check simulate bench install packages clean
all: build

.PHONY: help
help: ## list these targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  %-16s %s\n", $$1, $$2 }' Makefile

# The lists of packages are in internal/testing/lab/deps. No daemon is started or enabled.
.PHONY: deps deps-build deps-demo deps-packages deps-bench deps-images deps-long
deps:          LISTS := demo packages test ## install what `make test` needs
deps-build:    LISTS :=                    ## install what `make build` needs
deps-packages: LISTS := packages           ## install what `make packages` needs
deps-demo:     LISTS := demo
deps-bench:    LISTS := demo bench
deps-images:   LISTS := demo packages images
deps-long:     LISTS := demo packages test long
deps deps-build deps-demo deps-packages deps-bench deps-images deps-long:
	@./internal/testing/lab/deps.sh build $(LISTS) $(CROSS)

.PHONY: clients daemons
build: clients daemons ## write the programs and their licence notices to bin/
	contrib/packages/notices.sh $(TAGS) -buildvcs=false ./cmd/... >$(BIN)/THIRD-PARTY
	@$(call HAND_BACK,bin)
clients:
	CGO_ENABLED=0 go build $(BUILD) -o $(BIN)/ $(CLIENTS:%=./cmd/%)
daemons:
	CGO_ENABLED=1 go build $(BUILD) -o $(BIN)/ $(DAEMONS:%=./cmd/%)

demo: deps-demo ## run two nodes through set-up, migration and failover, as root; KEEP=1 ends with luci and a shell
	@echo 'Building Fangnetz'
	@$(MAKE) -s build
	@go run ./internal/testing/lab/demo $(if $(KEEP),-keep)

SUITE       := go run ./internal/testing/suite
# Rarer garbage collection saves the compiler and the linters CPU time.
RARE_GC     := GOGC=400 GOMEMLIMIT=2GiB
STATICCHECK := CGO_ENABLED=0 go tool -n staticcheck

# JOBS=N limits the lab tests or long entries that run at a time. RECORD=1 updates the list of slow tests.
test: ## run the regular tests, as root; PKG=./DIRECTORY and RUN=REGEXP select
	@$(RARE_GC) $(MAKE) -s -j2 deps $(if $(PKG),,while-installing)
	@$(SUITE) $(if $(JOBS),-jobs $(JOBS)) $(if $(RECORD),-record) -run '$(value RUN)' $(PKG)

# while-installing only fills the build cache while apt runs. It ignores the packages that need a C
# compiler or headers that are not there yet.
.PHONY: while-installing
while-installing: clients
	go list -e -export -deps -test ./... >/dev/null 2>&1 || true

.PHONY: test-core test-slow test-long test-search test-unit
test-core: ## check a change of internal/core with its tests and a short simulation; needs no root
	$(RARE_GC) go test -short -vet=off ./internal/core/... ./internal/testing/sim

test-slow: deps ## run the slow lab tests and the simulation, which `make test` leaves out, as root
	@$(SUITE) -slow $(if $(JOBS),-jobs $(JOBS))

test-long: ## run the long tests that a release needs, as root; BUDGET=20m runs those that have waited longest; RUN=REGEXP selects
	@$(SUITE) -long $(if $(BUDGET),-budget $(BUDGET)) $(if $(AGAIN),-again) $(if $(JOBS),-jobs $(JOBS)) $(if $(LIST),-list) -run '$(value RUN)'

test-search: ## run soak tests, fresh seeds, fuzzing, the other mutants and some slow entries in rotation, for BUDGET=1h
	@$(SUITE) -long -search -budget $(or $(BUDGET),1h) $(if $(JOBS),-jobs $(JOBS)) $(if $(LIST),-list) -run '$(value RUN)'

test-unit: ## run the tests that need neither root nor daemons
	@$(SUITE) -unit $(if $(JOBS),-jobs $(JOBS)) $(PKG)

check: ## run gofmt, vet and staticcheck, and check go.mod
	@! gofmt -l cmd internal | grep . >&2
	$(RARE_GC) go vet ./...
	$(RARE_GC) $$($(STATICCHECK)) ./...
	go mod tidy -diff

SEEDS ?= 100000
FROM  ?= 1
simulate: ## run SEEDS random cluster simulations, starting at seed FROM
	go test -timeout 0 -v -run '^TestSchedules$$' ./internal/testing/sim -safety -seeds $(SEEDS) -from $(FROM)

.PHONY: sweep
sweep: ## simulate each operation with each fault at each step, and each pair of faults; takes about three CPU hours
	go test -count 1 -timeout 0 -v -run '^TestSweep$$' ./internal/testing/sim -sweep . -from $(FROM) $(PART:%=-part %)

.PHONY: criterion vulncheck
criterion: ## run or resume the search for failures of safety that a release needs; takes a CPU hour
	go test -count 1 -timeout 0 -v -run '^TestSchedules$$' ./internal/testing/sim -criterion $(CURDIR)/testdata/criterion/$(RELEASE).json $(LIMIT:%=-limit %)

vulncheck: ## look for known vulnerabilities in the linked Go code; VULNDB=URL names another database
	contrib/packages/vulncheck.sh $(TAGS) ./cmd/...

.PHONY: bench-status bench-migration bench-movedisk bench-backup bench-failover bench-cord bench-outage bench-fullhost bench-reboot bench-scale bench-token bench-records bench-dlm bench-luci bench-micro
LAB_BENCH := go test ./internal/testing/lab -run '^$$' -timeout 90m -bench
bench: ## measure the figures of docs/performance.md, one benchmark at a time, as root
	@$(MAKE) -s -j1 bench-status bench-migration bench-movedisk bench-backup bench-failover bench-cord bench-outage bench-fullhost bench-reboot bench-scale bench-token bench-records bench-dlm bench-mirror bench-luci
bench-status: deps-bench build ## measure clustat beside Pacemaker
	$(LAB_BENCH) '^BenchmarkStatus$$' -benchtime 31x
bench-migration: deps-demo build ## measure live migration
	$(LAB_BENCH) '^BenchmarkMigration$$' -benchtime 5x
	$(LAB_BENCH) '^BenchmarkMigrationLatency$$' -benchtime 3x
bench-movedisk: deps-demo build ## measure a disk move beside virsh blockcopy
	$(LAB_BENCH) '^BenchmarkMoveDisk$$' -benchtime 5x
bench-backup: deps-demo build ## measure a night's backup beside qemu-img convert; needs 25 GiB in /tmp
	$(LAB_BENCH) '^BenchmarkBackup$$' -benchtime 3x
bench-failover: deps-bench build ## measure failover with each kind of quorum
	$(LAB_BENCH) '^BenchmarkFailover$$/$(ONLY)' -benchtime 1x -count $(or $(COUNT),3)
bench-cord: deps-bench deps build ## measure the failover of a host that is off, hung or unplugged, beside Pacemaker
	for run in $$(seq $(or $(COUNT),3)); do $(LAB_BENCH) '^BenchmarkPulledCord$$/$(ONLY)' -benchtime 1x || exit; done
bench-outage: deps-bench build ## measure what a replugged cable and a switch reboot cost, beside Pacemaker
	for run in $$(seq $(or $(COUNT),3)); do $(LAB_BENCH) '^BenchmarkOutage$$/$(ONLY)' -benchtime 1x || exit; done
bench-fullhost: deps-bench build ## measure the drain and failover of a full node
	for run in $$(seq $(or $(COUNT),3)); do $(LAB_BENCH) '^BenchmarkFullHost$$/$(ONLY)' -benchtime 1x || exit; done
bench-reboot: deps-bench build ## measure a rolling reboot beside Pacemaker
	for run in $$(seq $(or $(COUNT),3)); do $(LAB_BENCH) '^BenchmarkRollingReboot$$/$(ONLY)' -benchtime 1x || exit; done
.PHONY: token-hold
token-hold: deps-demo build ## test a token of TOKEN ms under migration load for HOLD=10m
	$(LAB_BENCH) '^BenchmarkTokenHold$$' -benchtime 1x -timeout 0 $(TOKEN:%=-hold-token %) $(HOLD:%=-hold %)
bench-records: deps-demo build ## measure the replication of VM records
	$(LAB_BENCH) '^BenchmarkReplication$$' -benchtime 9x
	$(LAB_BENCH) '^BenchmarkIdle$$' -benchtime 3x
bench-dlm: deps-demo build ## measure the answer to a fence request of DLM
	$(LAB_BENCH) '^BenchmarkDLMAnswer$$' -benchtime 5x
.PHONY: bench-mirror
bench-mirror: deps-long build ## measure drbd="manage" beside two permanent Primaries, and a resynchronization beside DRBD's defaults
	$(LAB_BENCH) '^BenchmarkMirror' -benchtime 1x
bench-luci: build ## measure luci's pages
	go test ./internal/web/luci -run '^$$' -bench '^BenchmarkStatusPage$$' -benchtime 20x -count 3
bench-scale: ## measure the resource manager on large clusters
	go test ./internal/core/rgmanager -run '^$$' -bench '^Benchmark(NodeDeath|Recovery|Replica|Placement|Protection)$$' -benchtime 5x -count 3
	go test ./internal/core/rgmanager -run '^$$' -bench '^BenchmarkGrowth$$' -benchtime 15x
	go test -p 1 ./internal/admin/confcheck ./internal/admin/scenario -run '^$$' -bench '^Benchmark(Check|Failover)$$' -benchtime 3x -count 3
bench-token: deps-demo build ## measure an idle ring
	$(LAB_BENCH) '^BenchmarkToken$$' -benchtime 3x

bench-micro: ## run the benchmarks of all packages except the lab
	go test -run '^$$' -bench . -benchmem $(UNITS)

.PHONY: startup
startup: ## compare the run time of clustat with that of an empty Go program
	go test -run '^$$' -bench '^BenchmarkProcess$$' -benchtime 300x ./cmd/clustat

.PHONY: man
man: ## regenerate docs/man from man/; needs mandoc
	contrib/packages/man-html.sh

.PHONY: pictures
pictures: ## regenerate the documentation's screenshots
	go test -count 1 -run 'Pictures$$' ./internal/web/luci -shots $(CURDIR)/docs/pictures -only overview,trouble,failover,failover-phone,vms,service,drain,review,unfenced

# install keeps an existing configuration. Debian's fence_ack_manual is renamed.
LAYOUT   := $(if $(wildcard /etc/redhat-release /etc/pam.d/password-auth),redhat,debian)
ifeq ($(LAYOUT),redhat)
DEFAULTS := /etc/sysconfig
PAM      := password-auth
INITD    := /etc/rc.d/init.d
ZSH      := /usr/share/zsh/site-functions
LOGS     := [fqr]*.log
else
DEFAULTS := /etc/default
PAM      := common-auth:common-account# what /etc/pam.d/luci includes
INITD    := /etc/init.d
ZSH      := /usr/share/zsh/vendor-completions
LOGS     := *.log
endif
LINKS    := ccs_sync:ccs ccs_config_dump:ccs_tool ccs_config_validate:ccs_tool ccs_test:ccs_tool fence_node:fence_tool fence_check:fence_tool group_tool:fence_tool
DOC      := $(DESTDIR)/usr/share/doc/fangnetz
BASH     := $(DESTDIR)/usr/share/bash-completion/completions
SYSTEMD  := $(DESTDIR)/usr/lib/systemd/system
install: build ## install on this host or under DESTDIR
	[ -n '$(DESTDIR)' ] || [ $(LAYOUT) != debian ] || ! command -v dpkg-divert >/dev/null || contrib/packages/deb/preinst install
	install -D -m 755 -t $(DESTDIR)/usr/sbin $(CLIENTS:%=$(BIN)/%) $(DAEMONS:%=$(BIN)/%)
	install -m 755 contrib/agents/clulog contrib/backup/vm-backup $(DESTDIR)/usr/sbin
	install -D -m 644 -t $(DESTDIR)/usr/share/cluster contrib/agents/ocf-shellfuncs
	install -d $(DESTDIR)/usr/share/man/man5 $(DESTDIR)/usr/share/man/man8
	for p in man/*; do gzip -9n <$$p >$(DESTDIR)/usr/share/man/man$${p##*.}/$${p##*/}.gz; done
	for c in $(CLIENTS) $(DAEMONS); do install -D -m 644 contrib/completion/$$c.bash $(BASH)/$$c; done
	install -D -m 644 -t $(DESTDIR)$(ZSH) contrib/completion/_*
	for l in $(LINKS); do ln -sf $${l#*:} $(DESTDIR)/usr/sbin/$${l%:*}; ln -sf $${l#*:} $(BASH)/$${l%:*}; done
	install -d $(DESTDIR)/usr/bin && ln -sf ../sbin/ccs $(DESTDIR)/usr/bin/ccs_sync # its path in RHCS
	[ $(DESTDIR)/usr/bin -ef $(DESTDIR)/usr/sbin ] || ln -sf ../sbin/clustat ../sbin/clusvcadm $(DESTDIR)/usr/bin # Debian's users lack sbin in their PATH
	install -D -m 644 -t $(SYSTEMD) contrib/systemd/*.service contrib/systemd/*.socket contrib/systemd/*.timer
	install -D -m 644 -t $(SYSTEMD)/cmand.service.d contrib/systemd/cmand.service.d/*
	install -D -m 644 -t $(SYSTEMD)/session-.scope.d contrib/systemd/session-.scope.d/*
	install -D -m 644 -t $(SYSTEMD)/dlm.service.d contrib/systemd/dlm.service.d/*
	install -D -m 644 -t $(SYSTEMD)/libvirt-guests.service.d contrib/systemd/libvirt-guests.service.d/*
	for u in lvmlockd lvmlocks; do install -D -m 644 -t $(SYSTEMD)/$$u.service.d contrib/systemd/lvmlockd.service.d/*; done
	for u in cmand ssh sshd; do install -d $(SYSTEMD)/$$u.service.wants && ln -sf ../ricci.service $(SYSTEMD)/$$u.service.wants; done
	ln -sf cmand.service $(SYSTEMD)/cman.service
	ln -sf cmand-rgmanager.service $(SYSTEMD)/rgmanager.service
	install -D -m 644 contrib/systemd/cmand.sysusers $(DESTDIR)/usr/lib/sysusers.d/cmand.conf
	install -D -m 644 contrib/systemd/cmand.tmpfiles $(DESTDIR)/usr/lib/tmpfiles.d/cmand.conf
	install -D -m 644 -t $(DESTDIR)/usr/lib/firewalld/services contrib/firewalld/*
	install -D -m 755 -t $(DESTDIR)/usr/lib/fangnetz contrib/etc/init contrib/etc/fence-peer contrib/etc/guests
	install -d $(DESTDIR)$(INITD)
	for l in cman qdiskd rgmanager clvmd gfs2 luci ricci; do ln -sf /usr/lib/fangnetz/init $(DESTDIR)$(INITD)/$$l; done
	install -D -m 644 -t $(DOC) README.md SECURITY.md CHANGELOG.md docs/*.md
	install -D -m 644 -t $(DOC)/man docs/man/*
	sed -i -E -f contrib/packages/installed-links.sed $(DOC)/*.md $(DOC)/man/*.md
	for p in $(DOC)/man/*.[58].md; do mv $$p $${p%.md}.html; done
	install -D -m 644 -t $(DOC)/pictures docs/pictures/*
	install -m 644 contrib/prometheus/fangnetz.rules.yml contrib/grafana/fangnetz.json $(DOC)
	install -D -m 755 -t $(DOC)/alert contrib/alert/*
	install -D -m 755 -t $(DOC)/upgrade contrib/upgrade/apt contrib/upgrade/dnf
	install -m 644 contrib/upgrade/reboot.conf $(DOC)/upgrade
	install -D -m 644 -t $(DESTDIR)/usr/share/snmp/mibs contrib/snmp/REDHAT-CLUSTER-MIB.txt
	install -m 644 LICENSE $(DOC)/copyright
	cat $(BIN)/THIRD-PARTY >>$(DOC)/copyright
	[ -d $(DESTDIR)/etc/cluster ] || install -d -m 750 $(DESTDIR)/etc/cluster
	install -m 640 contrib/etc/cluster.conf.example $(DESTDIR)/etc/cluster
	for f in cman luci; do [ -e $(DESTDIR)$(DEFAULTS)/$$f ] || install -D -m 644 contrib/etc/$$f $(DESTDIR)$(DEFAULTS)/$$f; done
	install -d $(DESTDIR)/etc/pam.d
	[ -e $(DESTDIR)/etc/pam.d/luci ] || sed 's/AUTH/$(firstword $(subst :, ,$(PAM)))/; s/ACCOUNT/$(lastword $(subst :, ,$(PAM)))/' contrib/etc/luci.pam >$(DESTDIR)/etc/pam.d/luci
	install -d $(DESTDIR)/etc/logrotate.d
	[ -e $(DESTDIR)/etc/logrotate.d/cmand ] || sed 's,/\*\.log,/$(LOGS),' contrib/etc/logrotate >$(DESTDIR)/etc/logrotate.d/cmand
	[ -n '$(DESTDIR)' ] || ! command -v systemd-sysusers >/dev/null || { systemd-sysusers cmand.conf && systemd-tmpfiles --create cmand.conf; }
ifeq ($(LAYOUT),redhat)
	install -D -m 644 -t $(DESTDIR)/usr/share/selinux/packages contrib/packages/rpm/fangnetz.cil
	install -m 755 contrib/packages/rpm/prepare-host $(DESTDIR)/usr/lib/fangnetz
	[ -n '$(DESTDIR)' ] || /usr/lib/fangnetz/prepare-host
else
	[ -e $(DESTDIR)/etc/needrestart/conf.d/fangnetz.conf ] || install -D -m 644 contrib/etc/needrestart.conf $(DESTDIR)/etc/needrestart/conf.d/fangnetz.conf
endif

# The packages are reproducible. Between releases, their version includes the commit's time and hash.
PACKAGED = $(shell contrib/packages/version.sh package $(RELEASE))
.PHONY: deb rpm
deb rpm: export SOURCE_DATE_EPOCH := $(shell contrib/packages/version.sh time 2>/dev/null)
packages: $(if $(shell command -v dpkg-deb),deb) rpm ## build an .rpm in dist/, and on Debian a .deb; ARCH=arm64 cross-builds
deb: build ## build only the .deb
	rm -rf $(DIST)/deb $(DIST)/*.deb
	umask 022 && $(MAKE) -s -o build install LAYOUT=debian DESTDIR=$(DIST)/deb
	install -D -m 755 -t $(DIST)/deb/DEBIAN contrib/packages/deb/p*
	contrib/packages/deb/control.sh $(DIST)/deb '$(PACKAGED)' $(if $(CROSS),$(CROSS) $(PKG_CONFIG_SYSROOT_DIR)) >$(DIST)/deb/DEBIAN/control
	cd $(DIST)/deb && find etc -type f -printf '/%p\n' | sort >DEBIAN/conffiles && find usr -type f -exec md5sum {} + | sort -k 2 >DEBIAN/md5sums
	dpkg-deb -Zzstd -z3 --root-owner-group --build $(DIST)/deb $(DIST)
	rm -rf $(DIST)/deb
	@$(call HAND_BACK,dist)
rpm: build ## build only the .rpm
	rm -rf $(DIST)/rpm $(DIST)/*.rpm
	rpmbuild --quiet -bb --build-in-place $(if $(CROSS),--target aarch64) --define 'released $(PACKAGED)' --define 'programs $(BIN)' \
		--define '_topdir $(CURDIR)/$(DIST)/rpm' --define '_rpmdir $(CURDIR)/$(DIST)' --define '_dbpath $(CURDIR)/$(DIST)/rpm/db' \
		--define '_build_name_fmt %%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm' contrib/packages/rpm/fangnetz.spec
	rm -rf $(DIST)/rpm
	@$(call HAND_BACK,dist)

clean: ## remove the builds and the logs of test-long
	rm -rf bin dist .test-long
