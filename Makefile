# Muster: everything a developer or an operator on trial needs. Go and make are enough, except where said.
export CGO_ENABLED ?= 0
# A build of the release's tag has the plain release number; any other adds its commit.
RELEASE := $(shell cat VERSION)
COMMIT := $(shell git describe --tags --match 'v$(RELEASE)' --always --abbrev=8 --dirty 2>/dev/null)
VERSION ?= $(RELEASE)$(addprefix +,$(patsubst v$(RELEASE)-%,%,$(filter-out v$(RELEASE),$(COMMIT))))
PACKAGE ?= $(RELEASE)
REVISION ?= $(shell git rev-list --count HEAD 2>/dev/null || echo 1)
LDFLAGS := -s -w -buildid= -X main.version=$(VERSION)
GO ?= go
# FIPS=1 links this frozen version of Go's cryptographic module, and turns FIPS mode on.
FIPS_MODULE := $(if $(filter-out 0,$(FIPS)),v1.0.0)
# One set of flags for every target and for the builds that tests start, so that each package is compiled once.
# Every link drops the debugging information, which takes about a seventh of the compiler's time.
SHARED_FLAGS := $(shell cat .ci/goflags)
export GOFLAGS := $(SHARED_FLAGS) $(filter-out $(SHARED_FLAGS),$(shell $(GO) env GOFLAGS 2>/dev/null))
# The compiler and the tests are faster with fewer garbage collections. Not for targets that run musterd, which paces them itself.
GOGC_TOOLS := GOGC=$(or $(GOGC),400)
CPUS := $(shell getconf _NPROCESSORS_ONLN)
# Installs the Debian packages that follow it, if they are missing.
PACKAGES := bash -c 'fail() { echo "$$*" >&2; exit 1; }; . testdata/packages.sh; packages "$$@"' -
NODES   ?= 3
USERS   ?= 0
DOMAIN  ?= example.test
PORTS   ?= 0
DIR     ?= run
SEEDS   ?= 200
FROM    ?= 1

.PHONY: $(shell sed -n 's/^\([a-z-]*\):.*/\1/p' Makefile)
COMMON_TARGETS := help-all run run-node build install packages test test-quick lint check check-long
help: ## List the common targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / && index(" $(COMMON_TARGETS) ", " " $$1 " ") { printf "  %-12s%s\n", $$1, $$2 }' $(firstword $(MAKEFILE_LIST))
	@echo
	@echo 'run takes NODES= DOMAIN= USERS= PORTS= DIR= CLEAN=1 DEMO=1'

help-all: ## List all targets, with the test suites, benchmarks and generators
	@awk -F ':.*## ' '/^##@ / { print "\n" substr($$0, 5) } /^[a-z-]+:.*## / { printf "  %-22s%s\n", $$1, $$2 }' $(firstword $(MAKEFILE_LIST))
	@echo
	@echo 'run takes NODES= DOMAIN= USERS= PORTS= DIR= CLEAN=1 DEMO=1; sim takes SEEDS= FROM= SCRIPT= ARGS='
	@echo 'scale takes NODES= USERS= CONTACTS= ROSTERS=ring|scattered DATA= PORTS= ARGS='

##@ Build and run

BUILD = $(GOGC_TOOLS) $(addprefix GOFIPS140=,$(FIPS_MODULE)) .ci/progress building $(GO) build -buildvcs=false -ldflags '$(LDFLAGS)' -o bin/

run: build-server ## Run a three-node demo cluster until Ctrl-C; DEMO=1 adds colleagues who answer in the web chat
	@bin/muster demo run --dir $(DIR) --nodes $(NODES) --domain $(DOMAIN) --users $(USERS) --ports $(PORTS) $(if $(filter-out 0,$(DEMO)),--people) $(if $(filter-out 0,$(CLEAN)),--clean)

run-node: build-server ## Restart a node of the demo cluster: NODE=2
	@bin/muster demo node --dir $(DIR) $(NODE)

build: ## Build bin/musterd, bin/muster and bin/musterbench
	$(BUILD) ./cmd/musterd ./cmd/muster ./cmd/musterbench

build-server: ## Build only bin/musterd and bin/muster
	$(BUILD) ./cmd/musterd ./cmd/muster

install: build ## Programs, manual, completion and service below PREFIX= (DESTDIR= for packages)
	@packaging/install.sh "$(DESTDIR)" "$(or $(PREFIX),/usr/local)"

packages: build ## A deb, an rpm, an SBOM and checksums in dist/; SIGN_KEY= signs them with GnuPG, FIPS=1 builds for FIPS mode
	$(GOGC_TOOLS) GO=$(GO) VERSION=$(PACKAGE) REVISION=$(REVISION)$(if $(FIPS_MODULE),.fips) SIGN_KEY='$(SIGN_KEY)' packaging/packages.sh

postgres: ## Install PostgreSQL from Debian and run it on loopback until Ctrl-C: PGDIR= PGPORT=
	testdata/postgres.sh $(or $(PGDIR),/tmp/muster-postgres) $(or $(PGPORT),15432)

smtp: ## Install Exim from Debian and run it on loopback as an archiving service until Ctrl-C
	testdata/smtp.sh /tmp/muster-smtp 12587 12465

##@ Check

# These slow packages would otherwise start last and run alone.
SLOW_TESTS := ./cmd/musterd ./cmd/muster ./replication ./edges/xmpp

# Most tests wait for clusters more than they compute, so more packages run at once than there are processors.
# vet is left to make lint: it would analyze every dependency here.
test: ## Run all Go tests
	$(GOGC_TOOLS) .ci/progress testing $(GO) test -vet=off -timeout 30m -p $$((2 * $(CPUS) + 3)) $(SLOW_TESTS) ./...

# The scenarios wait for about half of their time, so two processes share them.
test-quick: ## Run the scenarios, which test all features together, in about 90 seconds
	printf '%s\n' -run -skip | $(GOGC_TOOLS) xargs -P 2 -I FLAG .ci/progress testing $(GO) test -vet=off -timeout 30m FLAG '^Test[A-P]' ./cmd/internal/scenarios

lint: ## gofmt, vet and staticcheck; eslint, tsc, ruff, mypy and shellcheck on new files (installs them)
	.ci/run lint staticcheck scripts

check: ## Build, lint, all unit tests and a smoke cluster: what CI runs
	.ci/run

check-long: ## All other tests; SINCE=COMMIT runs only those that the changed paths need
	.ci/run --long $(SINCE)

##@ Test suites

js-test: ## Unit tests of the web chat (needs Node.js; installs jsdom)
	edges/http/chat/jstest/run.sh

smoke: build ## One cluster on the latest release's data, with slixmpp, Chromium and kill -9 (installs them)
	testdata/smoke/run.sh

compat: build ## Replay the documented examples of the latest release against this build (installs PostgreSQL)
	MUSTER_BIN=$(CURDIR)/bin $(GO) test -vet=off -tags compat -count=1 -parallel 4 -timeout 30m ./cmd/musterd/compattest

timed-test: FILES = $(shell git grep --untracked -l '^//go:build long' -- '*_test.go')
timed-test: ## Go tests that measure real time, and so need an idle machine
	$(GO) test -vet=off -tags long -count=1 -run "^($$(sed -n 's/^func \(Test[^(]*\).*/\1/p' $(FILES) | paste -sd '|' -))$$" $(sort $(addprefix ./,$(dir $(FILES))))

guide: ## Build and test the example of docs/adding-a-feature.md
	$(GOGC_TOOLS) $(GO) test -vet=off -tags guide -count=1 -timeout 3h -run '^TestGuideExample$$' ./internal/tidy

race: ## Core, rooms, federation and edges under the race detector (needs a C compiler)
	.ci/run race

sim: ## Play random scripts of features and faults: SEEDS= number of seeds, FROM= first seed; or one SCRIPT=
	GO=$(GO) .ci/sim $(if $(SCRIPT),-test.run TestScripts -script "$$(realpath -m -- '$(SCRIPT)')",-test.run TestSeeds -from $(FROM) -seeds $(SEEDS)) $(ARGS)

sim-faults: ## Check that the simulation catches deliberate faults in the product: all, or FAULTS=
	GO=$(GO) FROM=$(FROM) .ci/sim-faults $(FAULTS)

fuzz: ## Run each fuzz target for ten seconds, or FUZZTIME=
	FUZZTIME=$(or $(FUZZTIME),10s) .ci/fuzz

interop: build ## Test third-party clients and servers, with node failures (installs them with pip, npm and apt)
	testdata/interop/run.sh

browser-test: build ## Test the console and web chat in headless Chromium (installs it with apt and npm)
	testdata/browser/run.sh

call-test: build ## Test web chat calls in Chromium and Firefox: direct, relayed and through kill -9
	ONLY='chat-calls-firefox chat-calls chat-group-calls' testdata/browser/run.sh

softphone-test: build ## Test the softphone: Chromium and baresip call each other through Kamailio (installs them)
	SOFTPHONE=only testdata/browser/run.sh

security-test: build ## Test the security controls against real programs (installs them); ONLY=NAME for one of testdata/security
	PORTS=$(filter-out 0,$(PORTS)) testdata/security/run.sh

systemd-test: build ## Install, upgrade, restart and reboot the package in three systemd-nspawn containers (needs root; installs them)
	testdata/systemd/run.sh

keycloak-test: build ## Single sign-on (SAML, OAUTHBEARER) against Keycloak; needs Java and Maven
	SSO=keycloak testdata/browser/run.sh

crash: build ## Test crashes, upgrades, restores and hostile input on real clusters; SHORT=1 for the short form (installs PostgreSQL, Exim and slapd)
	$(PACKAGES) slapd
	MUSTER_BIN=$(CURDIR)/bin $(GO) test -vet=off -tags crash -count=1 -v -timeout 30m ./cmd/musterd/crashtest ./feature/compliance/postgres ./feature/compliance/journal $(if $(SHORT),-short)

destinations: build ## Back up to and restore from MinIO and OpenSSH, with connections cut (installs both; needs micromamba or conda)
	testdata/destinations.sh --install
	MUSTER_BIN=$(CURDIR)/bin $(GO) test -vet=off -tags chaos -short -count=1 -v -timeout 30m -run '^TestDestinations$$' ./cmd/musterd/crashtest

chaos: build ## Inject process, disk and network faults under load; SHORT=1 for the short form, PEERS=1 to compare with ejabberd
	MUSTER_BIN=$(CURDIR)/bin $(GO) test -vet=off -tags chaos -count=1 -v -timeout 90m -run '^TestChaos$(if $(PEERS),Peers,$(if $(SHORT),,(Sites)?))$$|^TestChaosSocketOwner$$' ./cmd/musterd/crashtest $(if $(SHORT),-short)

soak: build ## Mixed load with node restarts; fails if memory, descriptors or disk keep growing: DURATION=1h
	MUSTER_BIN=$(CURDIR)/bin $(GO) test -vet=off -tags chaos -count=1 -v -timeout 0 -run '^TestSoak$$' ./cmd/musterd/crashtest -soak $(or $(DURATION),1h)

##@ Benchmarks

bench: ## Benchmarks of the hot path
	$(GO) test -run '^$$' -bench . -benchmem ./router/... ./cmd/internal/scenarios/

bench-features: ## Walls, webhooks, announcements, duties, erasure, user search and the memory of SIP subscriptions
	$(GO) test -vet=off -run '^$$' -bench '^Benchmark(Wall|BotMessage|Search)$$' -p 1 ./feature/compliance/walls ./cmd/internal/scenarios ./feature/contacts/search
	$(GO) test -vet=off -run '^$$' -bench '^Benchmark(Announcement|DutyHandover|Scrub)$$' -benchtime 1x -timeout 30m -p 1 ./cmd/internal/node ./cmd/internal/scenarios ./store
	$(GO) test -vet=off -run '^$$' -bench '^BenchmarkSubscription$$' -benchtime 20000x ./edges/sip

bench-log: ## Writes and commits of the message log in bbolt and Pebble
	$(GO) test -vet=off -run '^$$' -bench 'StoreLog|Propose' -benchtime 3s ./replication

bench-reuse: ## A full backup's check of the files that it reuses: FILES= of 62.5 MB each
	$(GO) test -vet=off -run '^$$' -bench Reuse -benchtime $(or $(FILES),32)x ./replication/backup

bench-compliance: ## Search and export a compliance record of 1,000,000 messages in the embedded store
	$(GO) test -vet=off -run '^$$' -bench 'Record|Search' -benchtime 1x -timeout 30m -p 1 ./feature/compliance ./feature/messaging/searchindex

bench-peering: ## First sync of 75,000 users between two clusters, a new user's delay, and the size of the peers' directory
	$(GO) test -vet=off -run '^$$' -bench Peering -benchtime 1x -timeout 30m -p 1 ./cmd/internal/node ./feature/identity/peers/state

bench-groups: build ## First and unchanged LDAP group synchronization with slapd (installs it): SIZES='7500 75000' as USERS or USERS:GROUPS:LARGE, PORTS=
	python3 -B testdata/interop/groups_bench.py $(if $(filter-out 0,$(PORTS)),--ports $(PORTS)) $(or $(SIZES),7500 75000)

bench-site: build ## CPU time of every operation and console page at 7,500 and 75,000 users (installs slapd): SCALES=0.1,1, PORTS=, ARGS=
	$(PACKAGES) slapd
	bin/musterbench site --ports $(PORTS) $(if $(SCALES),--scales $(SCALES)) $(ARGS)

bench-sip-federation: ## Memory and takeover time of 130,000 federated SIP subscriptions on a node
	$(GO) test -vet=off -run '^$$' -bench SIPFederation -benchtime 1x -timeout 30m ./cmd/internal/scenarios -sip-subscriptions 130000

bench-cisco: build ## Import 1,000,000 messages, or MESSAGES=, from a Cisco IM and Presence database into one node
	testdata/cisco/bench.sh $(or $(MESSAGES),1000000) 1

bench-chat: build ## Main-thread time of the web chat with 500 contacts and 50,000 room messages, or MESSAGES=
	DEMO_NODES=1 ONLY=chat-bench testdata/browser/run.sh

bench-turn: build ## CPU per Mbit/s of the TURN relay, beside coturn (installs it)
	$(PACKAGES) coturn
	MUSTER_BIN=$(CURDIR)/bin $(GO) test -vet=off -run '^$$' -bench Coturn -benchtime 1x ./edges/turn/relay

bench-softphone: ## CPU and memory per call of the softphone's media bridge, beside rtpengine (installs it)
	$(PACKAGES) rtpengine-daemon
	MUSTER_BENCH_SOFTPHONE=1 $(GO) test -vet=off -run '^$$' -bench Calls -benchtime 1x ./internal/sip/media

bench-peers: build ## Compare with ejabberd and Prosody, which are installed as packages
	testdata/peers/run.sh

bench-postgres: ## Text searches and the recovery after a restore in PostgreSQL (installs it)
	$(GO) test -vet=off -tags crash -run '^$$' -bench 'Search|Recovery' -benchtime 1x -timeout 30m ./feature/compliance/postgres

bench-growth: build ## Restart, node replacement, backup and restore with a large archive: SIZES='2 20' in GB, BODY= in bytes, BYTES=1 for backup sizes only
	MUSTER_BIN=$(CURDIR)/bin $(GO) test -vet=off -tags chaos -short -count=1 -v -timeout 0 -run '^TestGrowth$$' ./cmd/musterd/crashtest \
		-growth '$(or $(SIZES),2 20)' $(if $(BODY),-growth-body $(BODY)) $(if $(BYTES),-growth-bytes)

wan: build ## Measure the bandwidth between sites, in network namespaces (needs root and iproute2)
	$(GO) test -tags chaos -count=1 -v -timeout 30m -run '^TestWANBandwidth$$' ./cmd/musterd/crashtest

scale: USERS := $(or $(filter-out 0,$(USERS)),$(if $(SHORT),600,37500))
scale: CONTACTS ?= $(if $(SHORT),10,50)
scale: ROSTERS ?= $(if $(SHORT),scattered,ring)
scale: LOGIN ?= webchat
scale: ROOMS ?= $(if $(filter webchat%,$(LOGIN)),3,0)
scale: GROUP ?= $(if $(filter webchat%,$(LOGIN)),20,0)
scale: CONNECT ?= $(if $(filter webchat%,$(LOGIN)),page,balancer)
scale: READERS ?= $(if $(filter webchat%,$(LOGIN)),10,0)
scale: HISTORY ?= $(if $(filter webchat%,$(LOGIN)),5,0)
scale: CERTIFICATE ?= $(if $(filter webchat%,$(LOGIN)),rsa,ecdsa)
scale: ALL_HANDS ?= $(shell echo $$(($(USERS) < 15000 ? $(USERS) / 3 : 5000)))
scale: PHASES ?= baseline,steady,all-hands,failover,fallback,rolling
scale: DATA ?= $(if $(SHORT),,.cache/scale/$(NODES)-$(USERS)-$(CONTACTS)-$(ROSTERS)$(addprefix -,$(filter-out 0,$(HISTORY))))
scale: build ## Logins, an all-hands room, failover and rolling restart at the rated size; SHORT=1 for the short form
	bin/musterbench scale --nodes $(NODES) --users $(USERS) --contacts $(CONTACTS) --rosters $(ROSTERS) --ports $(PORTS) \
		--connect $(CONNECT) --readers $(READERS) --history $(HISTORY) --certificate $(CERTIFICATE) \
		--login $(LOGIN) --rooms $(ROOMS) --group-size $(GROUP) --all-hands $(ALL_HANDS) $(if $(findstring --phases,$(ARGS)),,--phases $(PHASES)) \
		$(if $(DATA),--data '$(DATA)') $(if $(SHORT),--chatters 50 --rate 50 --steady 1s --settle 0s --fallback-delay 0s --timeout 2m,--follow-progress) $(ARGS)

##@ Generation

reference: ## Regenerate docs/reference, record the interfaces, sort the translations and list the missing ones
	$(GO) test -vet=off ./cmd/muster -run '^Test(Reference|InterfacesOnlyGrow)$$' -args -update-reference
	$(GO) test -vet=off -v ./cmd/internal/node -run '^TestTranslations$$' -args -update-texts

chat-bundle: ## Regenerate the web chat's scripts in edges/http/chat/dist
	$(GO) run ./edges/http/chat/bundle edges/http/chat

generate: ## Regenerate the protobuf code (needs protoc)
	protoc --plugin=protoc-gen-go=$$($(GO) tool -n protoc-gen-go) --go_out=. --go_opt=paths=source_relative $$(git ls-files '*.proto')

pictures: build ## Regenerate the operator guide's screenshots from a demo cluster
	testdata/browser/run.sh docs/operator/console
