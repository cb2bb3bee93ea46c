# Postroad. The two commands to know: `make run` and `make test`. `make help` lists the others.

GO      ?= go
BIN     := bin
TOOLS   := $(BIN)/tools

# The version stands in the source. Between two releases the commit is added to it, as in 1.2.0-dev+3f9a1c2e.
NUMBER  := $(shell sed -n 's/^const Number = "\(.*\)"$$/\1/p' cmd/buildinfo/buildinfo.go)
COMMIT  := $(shell git describe --always --dirty --exclude '*' 2>/dev/null)
VERSION ?= $(NUMBER)$(if $(filter %-dev,$(NUMBER)),$(COMMIT:%=+%))

# Symbols and debug data are almost a third of a program. Traces and profiles take their names from another table, which stays.
# All builds are stripped, so that the tests run what is shipped. `make build STRIP_FLAGS=` keeps the symbols for a debugger or perf.
STRIP_FLAGS := -s -w
LDFLAGS := $(STRIP_FLAGS) -X main.version=$(VERSION)

# The programs are static, and so are the tests.
export CGO_ENABLED = 0

# One commit, one verdict: property tests draw the same cases here. `make nightly` and a plain
# `go test` draw new ones.
unit sandboxed integration fixtures end-to-end pooled race: export RAPID_SEED ?= 1

# A test has this build tag if it needs root or another program, or is slow. The others need only Go.
TAGS := -tags integration

# These are all packages but the end-to-end folders.
UNIT = $(shell $(GO) list $(TAGS) -e ./... | grep -v -e /test/e2e -e /test/bench)

# A build tag only adds tests to a package. `make integration` names them, so that it does not repeat `make unit`.
TEST_FILES   = {{range .TestGoFiles}}{{$$.Dir}}/{{.}} {{end}}{{range .XTestGoFiles}}{{$$.Dir}}/{{.}} {{end}}
TAGGED_FILES = $(shell $(GO) list $(TAGS) -e -f '$(TEST_FILES)' $(UNIT) | xargs grep -l '^//go:build integration')
TAGGED_TESTS = $(shell grep -ohP '^func \K(Test|Fuzz|Example)\w*' /dev/null $(TAGGED_FILES) | paste -sd '|')

# `folders` expands patterns such as ./test/... to the folders that have tests, each once and in the given order.
folders = $(patsubst $(CURDIR)/%,./%,$(shell $(GO) list $(TAGS) -e -f '{{if or .TestGoFiles .XTestGoFiles .Error}}{{or .Dir .ImportPath}}{{end}}' $(1)))
INTEGRATION = $(sort $(dir $(TAGGED_FILES)))
END_TO_END := ./test/e2e/... ./test/bench

# These folders start first, because they would leave the processors idle at the end. `make test-all` names the slowest ones.
LONGEST := $(addprefix ./test/e2e/,setup pods console doctor firewalls hosts secondcopy year movein printers previous start)
# These folders measure links or wait for deadlines, so the pool needs more idle time to add a folder beside them.
QUIET := $(addprefix ./test/e2e/,delays detours hosts sickhost slowhosts wan)

# These tests of the end-to-end folders hold the code against kept files and tables. Changes outdate
# them most often, and they are quick, so they run before the others.
FIXTURES := OfReleases$$|^TestTableOfRights$$
WITH_FIXTURES := ./test/e2e/upgrade ./test/e2e/setup ./test/e2e/pods ./test/e2e/roles

# deploy/package/build.sh calls these tools. For an SBOM it also needs cyclonedx-gomod.
PACKERS := $(TOOLS)/nfpm $(TOOLS)/notices

# These tests read the source, simulate in one goroutine, or only drive other programs. The race detector would
# make them several times slower and could find nothing.
SERIAL := ./internal/conventions ./docs/reference ./linkstate/sim ./node/cluster/topo/mailsim ./node/queue/schedule ./test/verdict ./test/sandbox ./test/smoke
# The race detector shuffles goroutines, and the transcripts of the stories depend on the order of simultaneous events.
RACE = $(filter-out $(shell $(GO) list $(TAGS) $(SERIAL) ./test/stories),$(UNIT))

# So many integration and end-to-end folders always run at once. The pool adds more while the processors are idle.
JOBS ?= $(shell nproc)

# `make lint` vets everything. The vet of `go test` would analyze all dependencies a second time.
TEST = $(GO) test -vet=off

# `make unit ONLY=./node/queue RUN=TestName COUNT=20` repeats one test. So do sandboxed, integration, fixtures, end-to-end, pooled and race.
# `COUNT=1 .ci/run` uses no cached result.
ONLY  =
RUN   =
COUNT ?=
JSON  =
CHOSEN = $(strip $(JSON) $(COUNT:%=-count %) $(RUN:%=-run '^%$$'))

.PHONY: all help build run peers programs compiled-tests c-compiler test test-all test-docker test-kubernetes unit sandboxed integration fixtures end-to-end pooled race lint vuln proto proto-check packages-check module-check licence-check release-base reference bench cover fuzz year nightly clean man deb release qemu release-check image screenshot site

all: build

help: ## this list
	@awk -F ':.* ## ' '/^[a-z-]+:.* ## / { printf "%-16s %s\n", $$1, $$2 }' Makefile

build: ## bin/postroad and bin/postroadctl, static
	$(GO) build -ldflags "$(LDFLAGS)" -o $(BIN)/ ./cmd/postroad ./cmd/postroadctl

run: build ## a cluster on this machine, until Ctrl-C; data in ./data
	$(BIN)/postroad up --demo --data data

peers: ## the Debian packages that the end-to-end folders talk to
	test/e2e/peers.sh

# The compiler works while packages and modules are fetched. It gives way to dpkg, which can use only one core and
# would otherwise end last. grpcurl comes late, because it reuses much of the build.
programs: ## all programs that the end-to-end folders start
	$(MAKE) -j3 GO='nice $(GO)' peers $(TOOLS)/pebble build $(PACKERS) $(TOOLS)/grpcurl $(TOOLS)/helm previous compiled-tests

# This commit is the previous release, 0.8.0. `make previous PREVIOUS=COMMIT` builds another.
PREVIOUS := 4b5a7be0
NEED_PREVIOUS = @git cat-file -e '$(PREVIOUS)^{commit}' 2>/dev/null || { \
	echo "The previous release is built from commit $(PREVIOUS), which git does not find here." >&2; \
	echo "In a shallow clone, run 'git fetch --unshallow'. In place of a source archive, use a clone of the repository." >&2; exit 1; }

# An empty file beside the programs names their commit, so that another commit builds them anew.
.PHONY: previous
previous: $(BIN)/previous/$(PREVIOUS) ## bin/previous: both programs of the previous release, from git's history
$(BIN)/previous/$(PREVIOUS):
	$(NEED_PREVIOUS)
	rm -rf $(BIN)/previous $(BIN)/_previous-source && mkdir -p $(@D) $(BIN)/_previous-source
	git archive $(PREVIOUS) | tar -x -C $(BIN)/_previous-source
	cd $(BIN)/_previous-source && $(GO) build -buildvcs=false -o ../previous/ ./cmd/postroad ./cmd/postroadctl
	rm -rf $(BIN)/_previous-source && touch $@

# `go test` finds these in the build cache.
compiled-tests: build
	$(GO) list $(TAGS) -test -export ./... >/dev/null

test: ## the tests that need only Go, with a list of the failures; installs nothing
	@$(GO) run ./test/verdict unit

# The second round starts only if the first has passed. .ci/run adds lint to the first, and race to the second.
QUICK := unit fixtures
SLOW  := pooled
test-all: ## unit, fixtures, integration and end-to-end; needs root, and installs about 60 Debian packages
	@$(GO) run ./test/verdict '$(QUICK)' '$(SLOW)'

# The cache of `go test` does not know the programs that a test starts, or the files that those read. `cached` therefore runs
# the command $(1) twice: with the cache, and without it for those of the packages $(2) that import os/exec.
WITH_PROGRAMS = $(patsubst %/,./%,$(sort $(dir $(shell grep -rl --include='*.go' --exclude-dir=$(BIN) '"os/exec"' *))))
# The cache does not see the variables of the property tests either, because those are read before the tests begin.
OTHER_CASES = $(filter-out 1,$(RAPID_SEED))$(filter-out RAPID_SEED,$(filter RAPID_%,$(.VARIABLES)))
cached = $(call in-two-runs,$(1) $(if $(OTHER_CASES),-count 1),$(call folders,$(2)),$(WITH_PROGRAMS))
in-two-runs = status=0; \
	$(if $(filter-out $(3),$(2)),$(1) $(CHOSEN) -timeout 20m $(filter-out $(3),$(2)) || status=1;) \
	$(if $(filter $(3),$(2)),$(1) -count 1 $(CHOSEN) -timeout 20m $(filter $(3),$(2)) || status=1;) \
	$(if $(2),exit $$status,echo 'no folder with tests was found' >&2; exit 1)

unit: ## the tests of `make test`, without the list
	@$(TEST) $(CHOSEN) -timeout 20m $(or $(ONLY),./...)

# The command of -exec is part of the cache's key, so the checksum lets a changed sandbox repeat all tests.
sandboxed: TAGS =
sandboxed: $(TOOLS)/sandbox ## the same without root, installed programs or a network, as on a fresh machine
	@$(call cached,$(TEST) -exec "env SANDBOX=$$(cat test/sandbox/*.go | cksum | tr ' ' -) $(abspath $<)",$(or $(ONLY),./...))

# These targets never use the cache.
unit integration fixtures end-to-end pooled: COUNT = 1

# `pool` runs the packages $(1). Outside the end-to-end folders, it runs only the tests with the build tag.
# The folder setup is by far the longest, so it runs more tests at once.
pool = tagged='^($(TAGGED_TESTS))$$'; for folder in $(call folders,$(1)); do \
		case $$folder in \
		./test/e2e/*|./test/bench) tests='$(if $(RUN),,-skip $(FIXTURES))';; \
		*) tests="-run $$tagged";; \
		esac; \
		[ $$folder != ./test/e2e/setup ] || tests="$$tests -parallel $$(($(JOBS) + 2))"; \
		echo $(TEST) $(TAGS) "$$tests" $(CHOSEN) -timeout 20m $$folder; \
	done | $(GO) run ./test/pool -jobs $(JOBS) -quiet '$(QUIET)'

integration: peers ## the tests of single packages that need root or another program, or are slow
	@$(call pool,$(or $(ONLY),$(INTEGRATION)))

fixtures: programs ## today's programs against the kept files of earlier releases
	@$(TEST) $(TAGS) -run '$(FIXTURES)' $(CHOSEN) -timeout 20m $(or $(ONLY),$(WITH_FIXTURES))

end-to-end: programs ## real nodes beside Postfix, Dovecot, a browser and other peers; needs root
	@$(call pool,$(or $(ONLY),$(LONGEST) $(END_TO_END)))

pooled: programs ## integration and end-to-end side by side
	@$(call pool,$(or $(ONLY),$(LONGEST) $(INTEGRATION) $(END_TO_END)))

c-compiler: peers
	test/e2e/peers.sh gcc libc6-dev

# Most packages need no peer, so a run with ONLY installs nothing.
race: $(if $(ONLY),,peers c-compiler) ## unit and integration under the race detector; installs the peers and gcc
	@$(call cached,CGO_ENABLED=1 $(TEST) $(TAGS) -race,$(or $(ONLY),$(RACE)))

test-docker: image peers ## the container image, Compose and the guides that use them; needs Docker
	$(LONG) ./test/e2e/setup -run 'TestContainer|TestCompose|TestGitPage' -image $(IMAGE)

# RUNS divides the random steps among namespaces. docs/contributing/testing.md#kubernetes says what the cluster needs.
RUNS ?= 2
PREVIOUS_IMAGE ?= postroad:previous
PREVIOUS_DEPLOY := $(BIN)/_deploy-$(PREVIOUS)
$(PREVIOUS_DEPLOY):
	$(NEED_PREVIOUS)
	rm -rf $@.tmp && mkdir -p $@.tmp
	git archive $(PREVIOUS) deploy | tar -x -C $@.tmp && mv $@.tmp $@

# Only the release's own Makefile knows what its Dockerfile needs. `previous` has filled the build cache for this folder.
.PHONY: previous-image
previous-image: previous ## the container image of the previous release, as PREVIOUS_IMAGE; needs a container engine
	rm -rf $(BIN)/_previous-source && mkdir -p $(BIN)/_previous-source
	git archive $(PREVIOUS) | tar -x -C $(BIN)/_previous-source
	$(MAKE) -C $(BIN)/_previous-source image IMAGE=$(PREVIOUS_IMAGE) ROOTS=$(abspath $(ROOTS))
	rm -rf $(BIN)/_previous-source

test-kubernetes: $(TOOLS)/helm $(PREVIOUS_DEPLOY) ## the chart in the cluster that KUBECONFIG names, which has IMAGE and PREVIOUS_IMAGE, and reaches this machine at ADDRESS
	$(LONG) -tags cluster ./test/e2e/kubernetes -v -parallel $(RUNS) -image '$(IMAGE)' -address '$(ADDRESS)' \
		-previous-image '$(PREVIOUS_IMAGE)' -previous-chart '$(abspath $(PREVIOUS_DEPLOY))/deploy/helm/postroad' \
		-seeds $(RUNS) -steps $$(((200 + $(RUNS) - 1) / $(RUNS))) $(KUBERNETES)

lint: $(TOOLS)/staticcheck proto-check packages-check module-check licence-check ## gofmt, vet, staticcheck, schemas, Go packages for others, licences, docs/reference
	@out=$$(gofmt -l $$(git ls-files '*.go')); if [ -n "$$out" ]; then echo "not gofmt-clean:"; echo "$$out"; exit 1; fi
	$(GO) vet -tags integration,cluster ./...
	$(TOOLS)/staticcheck -tags integration,cluster ./...
	$(REFERENCE)

REFERENCE = $(TEST) ./docs/reference ./cmd/postroad ./cmd/postroadctl -run '^TestReference'
reference: ## the parts of docs/reference that are made from the source
	$(REFERENCE) -update

screenshot: build ## the pictures of the console in the README and the manual; needs Chromium
	$(GO) test $(TAGS) ./test/e2e/console -count 1 -run '^Test(FirstMinute|TheTasksOfTheManual)$$' -screenshot $(CURDIR)/docs

site: ## the manual as a website, in bin/site; fails on a dead link
	test/e2e/peers.sh --site
	mkdocs build --config-file deploy/site/mkdocs.yml

vuln: $(TOOLS)/govulncheck ## known vulnerabilities; needs the vulnerability database, so not part of lint
	$(TOOLS)/govulncheck ./...

proto: $(TOOLS)/buf $(TOOLS)/protoc-gen-go $(TOOLS)/protoc-gen-go-grpc ## regenerate the code of the schemas
	PATH=$(CURDIR)/$(TOOLS):$$PATH $(TOOLS)/buf generate

proto-check: $(TOOLS)/buf $(TOOLS)/protoc-gen-go $(TOOLS)/protoc-gen-go-grpc ## schemas clean, compatible, generated code current
	$(TOOLS)/buf lint
	$(TOOLS)/buf breaking --against proto/released.binpb
	PATH=$(CURDIR)/$(TOOLS):$$PATH $(TOOLS)/buf generate -o $(TOOLS)/_generated
	@diff -r -x '*.proto' -x schema.go -x tools -x 'released*' proto $(TOOLS)/_generated/proto || \
		{ echo "generated code is stale: run 'make proto' and commit"; exit 1; }

# Go packages that other projects may import. They need no other module.
PACKAGES := linkstate routing filter

packages-check: $(TOOLS)/apidiff ## Go packages for others: compatible with the last release
	@rm -rf $(BIN)/_released && mkdir -p $(BIN)/_released && tar -xzf proto/released.tar.gz -C $(BIN)/_released
	@for p in $(PACKAGES); do \
		broken=$$($(TOOLS)/apidiff -incompatible ./$(BIN)/_released/$$p ./$$p) || exit 1; \
		if [ -n "$$broken" ]; then echo "package $$p breaks those who import it:"; echo "$$broken"; exit 1; fi; \
	done

# The check has a module of its own, whose tests `make unit` does not reach.
licence-check: $(TOOLS)/notices ## each module in the programs has a known and allowed licence
	cd deploy/package/tools && $(TEST) ./notices
	$(TOOLS)/notices check $(ARCHITECTURES)

module-check: ## what is committed is a valid Go module
	@rm -rf $(BIN)/_module && mkdir -p $(BIN)/_module && git archive HEAD | tar -x -C $(BIN)/_module
	cd proto/tools && $(GO) run ./modulezip $(CURDIR)/$(BIN)/_module

release-base: $(TOOLS)/buf ## freeze schemas and Go packages of a release, the base of both checks
	$(TOOLS)/buf build -o proto/released.binpb
	tar --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner --exclude='*_test.go' -czf proto/released.tar.gz $(PACKAGES:%=%/*.go)

# Let's Encrypt's test authority; it is no kin of the spool's database.
$(TOOLS)/pebble: test/e2e/tools/go.mod test/e2e/tools/go.sum
	cd test/e2e/tools && $(GO) build -o $(CURDIR)/$(TOOLS)/ tool

$(TOOLS)/nfpm $(TOOLS)/cyclonedx-gomod: deploy/package/tools/go.mod deploy/package/tools/go.sum
	cd deploy/package/tools && $(GO) build -o $(CURDIR)/$(TOOLS)/ $$($(GO) list tool | grep '/$(@F)$$')

$(TOOLS)/notices: deploy/package/tools/go.mod deploy/package/tools/go.sum $(wildcard deploy/package/tools/notices/*.go)
	cd deploy/package/tools && $(GO) build -o $(CURDIR)/$(TOOLS)/ ./notices && touch $(CURDIR)/$@

$(TOOLS)/sandbox: go.mod $(wildcard test/sandbox/*.go)
	$(GO) build -o $@ ./test/sandbox && touch $@

$(TOOLS)/helm: deploy/helm/tools/go.mod deploy/helm/tools/go.sum
	cd deploy/helm/tools && $(GO) build -o $(CURDIR)/$(TOOLS)/ tool

$(TOOLS)/%: proto/tools/go.mod proto/tools/go.sum
	cd proto/tools && $(GO) build -o $(CURDIR)/$(TOOLS)/ $$($(GO) list tool | grep '/$*$$')

man: ## the manual pages, in bin/man
	rm -rf $(BIN)/man && mkdir -p $(BIN)/man
	$(TEST) ./cmd/postroad ./cmd/postroadctl -run '^TestManPages' -args -man $(CURDIR)/$(BIN)/man

deb: build man $(PACKERS) ## bin/postroad_VERSION_ARCH.deb, with units for systemd and manual pages
	deploy/package/build.sh $(VERSION) $(BIN) deb

ARCHITECTURES := amd64 arm64
release: build man $(PACKERS) $(TOOLS)/cyclonedx-gomod ## bin/release: Debian and RPM packages, archives, images and SBOMs for amd64 and arm64, the chart, and checksums
	rm -rf $(BIN)/release
	for arch in $(ARCHITECTURES); do \
		GOOS=linux GOARCH=$$arch $(GO) build -trimpath -buildvcs=false -ldflags "$(LDFLAGS)" -o $(BIN)/linux-$$arch/ ./cmd/postroad ./cmd/postroadctl && \
		ARCH=$$arch PROGRAMS=$(BIN)/linux-$$arch deploy/package/build.sh $(VERSION) $(BIN)/release deb rpm tar image sbom || exit 1; \
	done
	deploy/package/build.sh $(VERSION) $(BIN)/release chart
	cd $(BIN)/release && LC_ALL=C sha256sum $$(LC_ALL=C ls) >../SHA256SUMS && mv ../SHA256SUMS .

qemu: peers
	test/e2e/peers.sh qemu-user binutils

release-check: release qemu $(TOOLS)/helm ## that release runs on both architectures, is stripped and has its notices, and another checkout builds the same bytes
	deploy/package/check.sh $(VERSION) $(BIN)/release

# The tag of an image cannot have a plus sign.
IMAGE ?= postroad:$(subst +,-,$(VERSION))
export ROOTS ?= /etc/ssl/certs/ca-certificates.crt
image: build $(TOOLS)/notices ## a container image of the static binary; needs a container engine
	install -D -t $(BIN)/image $(BIN)/postroad $(BIN)/postroadctl
	$(TOOLS)/notices text $(BIN)/postroad $(BIN)/postroadctl >$(BIN)/THIRD-PARTY-NOTICES
	install -m 644 -t $(BIN)/image LICENSE $(BIN)/THIRD-PARTY-NOTICES
	install -d $(BIN)/image/empty
	install -m 644 $(ROOTS) $(BIN)/image/ca-certificates.crt
	docker build -f deploy/docker/Dockerfile -t $(IMAGE) $(BIN)/image

bench: build peers ## Postroad beside Postfix, in one run, with ratios, and its growth; about an hour and a half, see docs/benchmarks.md
	$(GO) test $(TAGS) -run '^$$' -bench . -benchtime 1x -timeout 120m ./test/bench

cover: ## statement coverage of unit and integration; needs root and the peers
	$(GO) test $(TAGS) -coverprofile $(BIN)/cover.out $(UNIT)
	$(GO) tool cover -func $(BIN)/cover.out | tail -1

year: build $(PACKERS) peers ## changes and accidents on hosts with systemd; see docs/contributing/testing.md
	$(LONG) ./test/e2e/year -run TestYear -v $(YEAR)

# These are the sizes of `make nightly`. docs/contributing/testing.md names larger ones.
SEEDS ?= 4000
KILLS ?= 300
ACCIDENTS ?= 2
CHECKS ?= 200
SITES ?= 8
REFUSALS ?= 15
YEARS ?= 4
STEPS ?= 16
CUT_SHARE ?= 10
REPEATS ?= 3

# Every fourth year begins with the package of the previous release, and another fourth runs behind firewalls.
YEAR_NEEDS := year-package $(BIN)/$(PREVIOUS).deb

# Each part is a target, so that a failed one can be repeated alone. Long ones come early, for `make -j`.
NIGHTLY := $(addprefix nightly-,year year-scripts slow-hosts upgrade repeats kills notices accidents properties worlds healthy-hosts explain review movein renewal firewalls secondcopy transfers refusals moves certificates faults setup-cuts full-lines compose)
LONG = $(TEST) $(TAGS) -count 1 -timeout 0
.PHONY: $(NIGHTLY)

nightly: $(NIGHTLY) release-check ## random worlds, killed processes and cut lines, more than in test-all; a failing seed is in the text
# The year packs the manual pages, so `make -j` must not write them for the release at that moment.
# All parts wait for what the year needs, because make would otherwise start this longest part last. They also wait
# for qemu, because the hosts of the tests lie over this machine's files, and their dpkg fails while those change.
# Nothing is fetched or built inside a test, where it would count against a timeout and have no network.
$(NIGHTLY): build peers $(if $(filter nightly,$(MAKECMDGOALS)),$(YEAR_NEEDS) qemu previous $(BIN)/first/postroad compiled-tests)

.PHONY: year-package
year-package: build man $(PACKERS)
	rm -rf $(BIN)/year && COMPRESSION=none deploy/package/build.sh 99.0.0 $(BIN)/year deb

# This is the first release, which knows no second copies.
$(BIN)/first/postroad:
	$(NEED_PREVIOUS)
	rm -rf $(BIN)/_first-source && mkdir -p $(@D) $(BIN)/_first-source
	git archive 398f8f6 | tar -x -C $(BIN)/_first-source
	cd $(BIN)/_first-source && $(GO) build -buildvcs=false -o ../first/ ./cmd/postroad
	rm -rf $(BIN)/_first-source

$(BIN)/$(PREVIOUS).deb:
	$(NEED_PREVIOUS)
	rm -rf $(BIN)/_previous && git clone -q . $(BIN)/_previous && git -C $(BIN)/_previous checkout -q $(PREVIOUS)
	$(MAKE) -C $(BIN)/_previous deb
	mv $(BIN)/_previous/bin/postroad_*.deb $@ && rm -rf $(BIN)/_previous

nightly-year: $(YEAR_NEEDS)
	$(LONG) ./test/e2e/year -run TestYear -v -parallel 2 -years $(YEARS) -steps $(STEPS) -packages $(CURDIR)/$(BIN)/year -previous $(CURDIR)/$(BIN)/$(PREVIOUS).deb
nightly-year-scripts: year-package
	$(LONG) ./test/e2e/year -run TestYear -v -parallel 1 -script testdata/mistakes.steps,testdata/bridgeheads.steps -packages $(CURDIR)/$(BIN)/year
nightly-upgrade: previous
	$(LONG) ./test/e2e/previous -run TestUpgradeUnderLoad -v -slow-lines
# A race in a test with sockets or processes shows only after many runs. Five packages share each core, which keeps it busy.
WITH_SOCKETS = $(sort $(dir $(shell git grep -lE 'net\.Listen|httptest\.New|exec\.Command|test(port|node)\.|[mM]ember\.Start' -- '*_test.go' ':!test' ':!internal/conventions' ':!*/tools/*')))
nightly-repeats:
	RAPID_CHECKS=1 $(TEST) $(TAGS) -count $(REPEATS) -timeout 0 -p $$((5 * $$(nproc))) $(WITH_SOCKETS:%=./%)
nightly-kills:
	$(LONG) ./store/spool -run TestKilledAgainAndAgain -v -args -kills $(KILLS)
nightly-accidents:
	$(LONG) ./test/e2e/hosts -run TestMailFindsItsWay -accidents $(ACCIDENTS)
nightly-properties:
	RAPID_CHECKS=$(CHECKS) $(LONG) $(UNIT)
nightly-worlds:
	$(LONG) ./linkstate/sim ./node/cluster/topo/mailsim ./node/secondcopy/custody -seeds $(SEEDS)
nightly-healthy-hosts:
	$(LONG) ./test/stories -run TestHealthyHosts -seeds $$(($(SEEDS) / 100 + 1)) -days 2
	$(LONG) ./test/stories -run TestMailTriesItsExits -scenarios $(SEEDS)
	$(LONG) ./test/stories -run TestStatusAndAlerts -incidents $$(($(SEEDS) / 40 + 1))
	$(LONG) ./test/stories -run TestQueuedMailStaysInItsTenant -seeds $$(($(SEEDS) / 10 + 1))
nightly-slow-hosts:
	$(LONG) ./test/e2e/slowhosts -v -long
nightly-notices:
	$(LONG) ./node/notice -seeds $$(($(SEEDS) / 100 + 1))
	$(LONG) ./test/e2e/doctor -run TestNotices -v -parallel 5 -notice-speed 10
nightly-explain:
	$(LONG) ./node/admin/operator -run TestExplainTellsWhatHappens -organizations $$(($(CHECKS) / 5 + 1))
nightly-review:
	$(LONG) ./test/e2e/review -run TestReviewTellsWhatHappens -v -seed 0 -organizations $$(($(CHECKS) / 10 + 1)) -changes 50
nightly-movein:
	$(LONG) ./test/e2e/movein -sites $(SITES)
nightly-renewal:
	$(LONG) ./test/e2e/renewal -long
nightly-firewalls:
	$(LONG) ./test/e2e/firewalls -run TestExpired -long
nightly-secondcopy: $(BIN)/first/postroad
	$(LONG) ./test/e2e/secondcopy -long -kills $$(($(KILLS) / 50 + 1))
nightly-transfers: previous
	$(LONG) ./test/e2e/transfers -v -seed 0 -rounds $$(($(KILLS) / 3 + 1))
nightly-refusals:
	$(LONG) ./test/e2e/accounts -run TestRandomRefusalsLoseNoMail -rounds $(REFUSALS) -seed 0
nightly-moves:
	$(LONG) ./test/e2e/hosts -run TestNewAddress -moves $(ACCIDENTS)
nightly-certificates:
	$(LONG) ./test/e2e/hosts -run 'TestCertificateExpires|TestEtcdFollowsItsAuthority' -certificates
nightly-faults:
	$(LONG) ./store/spool -run EveryOperation -args -each
nightly-setup-cuts:
	$(LONG) ./test/e2e/setup -run TestCutAtEachWrite -v -power-cuts -cut-share $(CUT_SHARE)
nightly-full-lines:
	$(LONG) ./test/e2e/setup -run TestWellWhileAScanFillsTheLine -v -full-lines
nightly-compose: test-docker

FUZZTIME ?= 20s
fuzz: ## every fuzz target for FUZZTIME each
	@for p in $$($(GO) list $(TAGS) ./...); do \
		for f in $$($(GO) test $(TAGS) -list '^Fuzz' $$p | grep '^Fuzz'); do \
			echo "$$p $$f"; $(GO) test $(TAGS) -run '^$$' -fuzz "^$$f$$" -fuzztime $(FUZZTIME) $$p || exit 1; \
		done; \
	done

clean: ## remove bin
	rm -rf $(BIN)
