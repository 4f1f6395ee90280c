# Muster: everything a developer or an operator on trial needs. Go and make are enough, except where said.
export CGO_ENABLED ?= 0
# A build of the release's tag has the plain release number; any other adds its commit.
RELEASE := $(shell cat VERSION)
COMMIT := $(shell git describe --tags --match 'v$(RELEASE)' --always --abbrev=8 --dirty 2>/dev/null)
VERSION ?= $(RELEASE)$(addprefix +,$(patsubst v$(RELEASE)-%,%,$(filter-out v$(RELEASE),$(COMMIT))))
PACKAGE ?= $(RELEASE)
REVISION ?= $(shell git rev-list --count HEAD 2>/dev/null || echo 1)
LDFLAGS := -s -w -buildid= -X main.version=$(VERSION)
export GO ?= go
# FIPS=1 links this frozen version of Go's cryptographic module, and turns FIPS mode on.
FIPS_MODULE := $(if $(filter-out 0,$(FIPS)),v1.0.0)
# One set of flags for every target and for the builds that tests start, so that each package is compiled once.
# Every link drops the debugging information, which takes about a seventh of the compiler's time.
SHARED_FLAGS := $(shell cat .ci/goflags)
export GOFLAGS := $(SHARED_FLAGS) $(filter-out $(SHARED_FLAGS),$(shell $(GO) env GOFLAGS 2>/dev/null))
# The compiler and the tests are faster with fewer garbage collections. Not for targets that run musterd, which paces them itself.
GOGC_TOOLS := GOGC=$(or $(GOGC),400)
CPUS := $(shell getconf _NPROCESSORS_ONLN)
NODES   ?= 3
USERS   ?= 0
DOMAIN  ?= example.test
PORTS   ?= 0
DIR     ?= run
SEEDS   ?= 200
FROM    ?= 1

.PHONY: $(shell sed -n 's/^\([a-z-]*\):.*/\1/p' Makefile)
help:
	@awk -F ':.*## ' '/^##@ / { print gap substr($$0, 5); gap = "\n" } /^[a-z-]+:.*## / { printf "  %-13s%s\n", $$1, $$2 }' $(firstword $(MAKEFILE_LIST))

##@ Build and run

BUILD = $(GOGC_TOOLS) $(addprefix GOFIPS140=,$(FIPS_MODULE)) .ci/progress building $(GO) build -buildvcs=false -ldflags '$(LDFLAGS)' -o bin/

run: ## Run a three-node demo cluster until Ctrl-C; DEMO=1 adds colleagues who answer. Also NODES= DOMAIN= USERS= PORTS= DIR= CLEAN=1
	$(BUILD) ./cmd/musterd ./cmd/muster
	@bin/muster demo run --dir $(DIR) --nodes $(NODES) --domain $(DOMAIN) --users $(USERS) --ports $(PORTS) $(if $(filter-out 0,$(DEMO)),--people) $(if $(filter-out 0,$(CLEAN)),--clean)

run-node: ## Restart a node of the demo cluster: NODE=2
	$(BUILD) ./cmd/musterd ./cmd/muster
	@bin/muster demo node --dir $(DIR) $(NODE)

build: ## Build bin/musterd, bin/muster and bin/musterbench
	$(BUILD) ./cmd/musterd ./cmd/muster ./cmd/musterbench

install: build ## Programs, manual, completion and service below PREFIX= (DESTDIR= for packages)
	@packaging/install.sh "$(DESTDIR)" "$(or $(PREFIX),/usr/local)"

packages: build ## A deb, an rpm, an SBOM and checksums in dist/; SIGN_KEY= signs them with GnuPG, FIPS=1 builds for FIPS mode
	$(GOGC_TOOLS) VERSION=$(PACKAGE) REVISION=$(REVISION)$(if $(FIPS_MODULE),.fips) SIGN_KEY='$(SIGN_KEY)' packaging/packages.sh

postgres: ## Install PostgreSQL from Debian and run it on loopback until Ctrl-C: PGDIR= PGPORT=
	testdata/postgres.sh $(or $(PGDIR),/tmp/muster-postgres) $(or $(PGPORT),15432)

smtp: ## Install Exim from Debian and run it on loopback as an archiving service until Ctrl-C
	testdata/smtp.sh /tmp/muster-smtp 12587 12465

##@ Check

# These slow packages would otherwise start last and run alone.
SLOW_PACKAGES := ./cmd/musterd ./cmd/muster ./replication ./edges/xmpp

# Most tests wait for clusters more than they compute, so more packages run at once than there are processors.
# vet is left to make lint: it would analyze every dependency here.
test: ## Run the Go tests; SLOW=1 includes the slowest, as make check does
	$(GOGC_TOOLS) .ci/progress testing $(GO) test -vet=off $(if $(filter-out 0,$(SLOW)),,-short) -timeout 30m -p $$((2 * $(CPUS) + 3)) $(SLOW_PACKAGES) ./...

lint: ## Run gofmt, vet and staticcheck; eslint, tsc, ruff, mypy and shellcheck on new files (installs them)
	.ci/steps lint
	.ci/steps staticcheck
	.ci/steps scripts

check: ## Build, lint, and run all Go tests and a smoke cluster: what CI runs
	.ci/run

check-long: ## Run all other tests, except those that have passed with the same inputs; SINCE=COMMIT selects by changed paths
	.ci/run --long $(SINCE)

suite: ## Run one step of the checks, such as NAME=browser, or its parts ONLY='chat sso'; without NAME, list the steps
	.ci/steps $(NAME)

##@ Larger forms of the tests

sim: ## Play random scripts of features and faults: SEEDS= number of seeds, FROM= first seed; or one SCRIPT=; ARGS=
	.ci/sim $(if $(SCRIPT),-test.run TestScripts -script "$$(realpath -m -- '$(SCRIPT)')",-test.run TestSeeds -from $(FROM) -seeds $(SEEDS)) $(ARGS)

sim-faults: ## Check that the simulation catches deliberate faults in the product: all, or FAULTS=
	FROM=$(FROM) .ci/sim-faults $(FAULTS)

fuzz: ## Run each fuzz target for ten seconds, or FUZZTIME=; ONLY= names packages
	FUZZTIME=$(or $(FUZZTIME),10s) .ci/fuzz

compat: ## Replay the documented examples of the latest release against this build (installs PostgreSQL)
	.ci/steps compat

crash: ## Test crashes, upgrades, restores and hostile input on real clusters; SHORT=1 for the short form (installs PostgreSQL, Exim and slapd)
	SHORT=$(or $(SHORT),0) .ci/steps crash

chaos: build ## Inject process, disk and network faults under load; SHORT=1 for the short form, PEERS=1 to compare with ejabberd
	MUSTER_BIN=$(CURDIR)/bin $(GO) test -vet=off -tags chaos -count=1 -v -timeout 90m -run '^TestChaos$(if $(PEERS),Peers,$(if $(SHORT),,(Sites)?))$$|^TestChaosSocketOwner$$' ./cmd/musterd/crashtest $(if $(SHORT),-short)

soak: build ## Mixed load with node restarts; fails if memory, descriptors or disk keep growing: DURATION=1h
	MUSTER_BIN=$(CURDIR)/bin $(GO) test -vet=off -tags chaos -count=1 -v -timeout 0 -run '^TestSoak$$' ./cmd/musterd/crashtest -soak $(or $(DURATION),1h)

##@ Benchmarks

bench: ## Run the benchmark NAME= with ARGS=; without NAME, list the benchmarks
	testdata/bench.sh "$(NAME)" $(ARGS)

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
