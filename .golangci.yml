version: "2"
run:
  timeout: 45m # with empty caches, a run takes about 15 CPU minutes
  modules-download-mode: readonly
linters:
  default: none
  enable:
    - bodyclose
    - copyloopvar
    - depguard
    - errcheck
    - errorlint
    - forbidigo
    - gocritic
    - govet
    - ineffassign
    - misspell
    - noctx
    - revive
    - staticcheck
    - unconvert
    - unused
    - usestdlibvars
  settings:
    depguard:
      # The direction of imports, see ARCHITECTURE.md. Each rule says what a
      # package may not reach.
      rules:
        domain:
          files: ["**/internal/domain/settings/*.go", "**/internal/domain/storeapi/*.go", "**/internal/domain/apierror/*.go", "**/internal/domain/principal/*.go", "!$test"]
          list-mode: strict
          allow: [$gostd]
        domain-kb:
          files: ["**/internal/domain/kb/*.go", "!$test"]
          list-mode: strict
          allow: [$gostd, granary.dev/granary/internal/domain/apierror, granary.dev/granary/internal/domain/principal, granary.dev/granary/internal/domain/settings, granary.dev/granary/internal/domain/hashtrie, granary.dev/granary/internal/domain/draftmark, golang.org/x/text/unicode/norm]
        domain-tenant:
          files: ["**/internal/domain/tenant/*.go", "**/internal/domain/event/*.go", "!$test"]
          list-mode: strict
          allow: [$gostd, granary.dev/granary/internal/domain/apierror, granary.dev/granary/internal/domain/principal, granary.dev/granary/internal/domain/settings, granary.dev/granary/internal/domain/kb, granary.dev/granary/internal/domain/tenant]
        pipeline:
          files: ["**/internal/pipeline/**/*.go", "**/internal/search/*.go", "**/internal/search/**/*.go", "!$test"]
          deny:
            - {pkg: granary.dev/granary/proto, desc: "plain functions know no transport"}
            - {pkg: granary.dev/granary/cluster, desc: "nothing imports upwards"}
            - {pkg: granary.dev/granary/gateway, desc: "nothing imports upwards"}
            - {pkg: granary.dev/granary/storage, desc: "ports are declared beside their consumer"}
            - {pkg: granary.dev/granary/cmd, desc: "nothing imports upwards"}
            - {pkg: github.com/asynkron/protoactor-go, desc: "only in actors and cluster"}
        search-parts:
          files: ["**/internal/search/{analysis,blocks,filter,highlight,shard,spill}/*.go", "!$test"]
          list-mode: lax
          allow: [granary.dev/granary/internal/search/analysis, granary.dev/granary/internal/search/english]
          deny: [{pkg: granary.dev/granary/internal/search, desc: "the index imports these packages"}]
        # The readers of file formats, from the bottom up.
        parse-core:
          files: ["**/pipeline/parse/core/*.go", "!$test"]
          list-mode: lax
          allow: [granary.dev/granary/internal/pipeline/parse/charsetguess]
          deny: [{pkg: granary.dev/granary/internal/pipeline/parse, desc: "see the readers in ARCHITECTURE.md"}]
        parse-pdf:
          files: ["**/pipeline/parse/pdf/*.go", "!$test"]
          list-mode: lax
          allow: [granary.dev/granary/internal/pipeline/parse/pdf/tables, granary.dev/granary/internal/pipeline/parse/locate, granary.dev/granary/internal/pipeline/parse/imaging, granary.dev/granary/internal/pipeline/parse/textdetect, granary.dev/granary/internal/pipeline/parse/core]
          deny: [{pkg: granary.dev/granary/internal/pipeline/parse, desc: "see the readers in ARCHITECTURE.md"}]
        parse-htmldoc:
          files: ["**/pipeline/parse/htmldoc/*.go", "!$test"]
          list-mode: lax
          allow: [granary.dev/granary/internal/pipeline/parse/core]
          deny: [{pkg: granary.dev/granary/internal/pipeline/parse, desc: "see the readers in ARCHITECTURE.md"}]
        parse-textdoc:
          files: ["**/pipeline/parse/textdoc/*.go", "!$test"]
          list-mode: lax
          allow: [granary.dev/granary/internal/pipeline/parse/core]
          deny: [{pkg: granary.dev/granary/internal/pipeline/parse, desc: "see the readers in ARCHITECTURE.md"}]
        parse-office:
          files: ["**/pipeline/parse/office/*.go", "!$test"]
          list-mode: lax
          allow: [granary.dev/granary/internal/pipeline/parse/core, granary.dev/granary/internal/pipeline/parse/htmldoc, granary.dev/granary/internal/pipeline/parse/textdoc]
          deny: [{pkg: granary.dev/granary/internal/pipeline/parse, desc: "see the readers in ARCHITECTURE.md"}]
        parse-mail:
          files: ["**/pipeline/parse/mail/*.go", "!$test"]
          list-mode: lax
          allow: [granary.dev/granary/internal/pipeline/parse/core, granary.dev/granary/internal/pipeline/parse/htmldoc, granary.dev/granary/internal/pipeline/parse/textdoc]
          deny: [{pkg: granary.dev/granary/internal/pipeline/parse, desc: "see the readers in ARCHITECTURE.md"}]
        actors:
          files: ["**/actors/*.go", "**/actors/**/*.go", "!$test"]
          deny:
            - {pkg: granary.dev/granary/cluster, desc: "actors and cluster never import each other"}
            - {pkg: granary.dev/granary/gateway, desc: "nothing imports upwards"}
            - {pkg: granary.dev/granary/storage, desc: "ports are declared beside their consumer"}
            - {pkg: granary.dev/granary/cmd, desc: "nothing imports upwards"}
        # Each package below actors may import only these others of them.
        actors-wire:
          files: ["**/actors/internal/wire/*.go", "!$test"]
          deny: [{pkg: granary.dev/granary/actors, desc: "see the import order in ARCHITECTURE.md"}]
        actors-storeio:
          files: ["**/actors/internal/storeio/*.go", "**/actors/internal/ids/*.go", "!$test"]
          deny: [{pkg: granary.dev/granary/actors, desc: "see the import order in ARCHITECTURE.md"}]
        actors-models:
          files: ["**/actors/models/*.go", "!$test"]
          deny: [{pkg: granary.dev/granary/actors, desc: "see the import order in ARCHITECTURE.md"}]
        actors-sched:
          files: ["**/actors/sched/*.go", "!$test"]
          deny: [{pkg: granary.dev/granary/actors, desc: "see the import order in ARCHITECTURE.md"}]
        actors-supervise:
          files: ["**/actors/supervise/*.go", "!$test"]
          deny: [{pkg: granary.dev/granary/actors, desc: "see the import order in ARCHITECTURE.md"}]
        actors-grain:
          files: ["**/actors/grain/*.go", "!$test"]
          list-mode: lax
          allow: [granary.dev/granary/actors/internal/wire]
          deny: [{pkg: granary.dev/granary/actors, desc: "see the import order in ARCHITECTURE.md"}]
        actors-offload:
          files: ["**/actors/offload/*.go", "!$test"]
          list-mode: lax
          allow: [granary.dev/granary/actors/grain, granary.dev/granary/actors/models, granary.dev/granary/actors/sched]
          deny: [{pkg: granary.dev/granary/actors, desc: "see the import order in ARCHITECTURE.md"}]
        actors-ingest:
          files: ["**/actors/ingest/*.go", "!$test"]
          list-mode: lax
          allow: [granary.dev/granary/actors/grain, granary.dev/granary/actors/models, granary.dev/granary/actors/offload, granary.dev/granary/actors/sched, granary.dev/granary/actors/internal]
          deny: [{pkg: granary.dev/granary/actors, desc: "see the import order in ARCHITECTURE.md"}]
        actors-retrieval:
          files: ["**/actors/retrieval/*.go", "!$test"]
          list-mode: lax
          allow: [granary.dev/granary/actors/grain, granary.dev/granary/actors/models, granary.dev/granary/actors/internal]
          deny: [{pkg: granary.dev/granary/actors, desc: "see the import order in ARCHITECTURE.md"}]
        actors-multisearch:
          files: ["**/actors/multisearch/*.go", "!$test"]
          list-mode: lax
          allow: [granary.dev/granary/actors/retrieval]
          deny: [{pkg: granary.dev/granary/actors, desc: "see the import order in ARCHITECTURE.md"}]
        actors-webhook:
          files: ["**/actors/webhook/*.go", "!$test"]
          list-mode: lax
          allow: [granary.dev/granary/actors/grain, granary.dev/granary/actors/internal]
          deny: [{pkg: granary.dev/granary/actors, desc: "see the import order in ARCHITECTURE.md"}]
        actors-kbindex:
          files: ["**/actors/kbindex/*.go", "!$test"]
          list-mode: lax
          allow: [granary.dev/granary/actors/grain, granary.dev/granary/actors/ingest, granary.dev/granary/actors/models, granary.dev/granary/actors/retrieval, granary.dev/granary/actors/sched, granary.dev/granary/actors/internal]
          deny: [{pkg: granary.dev/granary/actors, desc: "see the import order in ARCHITECTURE.md"}]
        actors-kbread:
          files: ["**/actors/kbread/*.go", "**/actors/redaction/*.go", "**/actors/replication/*.go", "!$test"]
          list-mode: lax
          allow: [granary.dev/granary/actors/grain, granary.dev/granary/actors/internal]
          deny: [{pkg: granary.dev/granary/actors, desc: "see the import order in ARCHITECTURE.md"}]
        actors-accesseffect:
          files: ["**/actors/accesseffect/*.go", "!$test"]
          list-mode: lax
          allow: [granary.dev/granary/actors/retrieval, granary.dev/granary/actors/internal]
          deny: [{pkg: granary.dev/granary/actors, desc: "see the import order in ARCHITECTURE.md"}]
        actors-kbimages:
          files: ["**/actors/kbimages/*.go", "!$test"]
          list-mode: lax
          allow: [granary.dev/granary/actors/grain, granary.dev/granary/actors/kbread, granary.dev/granary/actors/internal]
          deny: [{pkg: granary.dev/granary/actors, desc: "see the import order in ARCHITECTURE.md"}]
        actors-kbtables:
          files: ["**/actors/kbtables/*.go", "!$test"]
          list-mode: lax
          allow: [granary.dev/granary/actors/grain, granary.dev/granary/actors/internal]
          deny: [{pkg: granary.dev/granary/actors, desc: "see the import order in ARCHITECTURE.md"}]
        actors-vectorcheck:
          files: ["**/actors/vectorcheck/*.go", "!$test"]
          list-mode: lax
          allow: [granary.dev/granary/actors/ingest, granary.dev/granary/actors/internal]
          deny: [{pkg: granary.dev/granary/actors, desc: "see the import order in ARCHITECTURE.md"}]
        actors-sourcesync:
          files: ["**/actors/sourcesync/*.go", "!$test"]
          list-mode: lax
          allow: [granary.dev/granary/actors/grain, granary.dev/granary/actors/ingest, granary.dev/granary/actors/internal]
          deny: [{pkg: granary.dev/granary/actors, desc: "see the import order in ARCHITECTURE.md"}]
        actors-drafts:
          files: ["**/actors/drafts/*.go", "!$test"]
          list-mode: lax
          allow: [granary.dev/granary/actors/grain, granary.dev/granary/actors/ingest, granary.dev/granary/actors/models, granary.dev/granary/actors/sched, granary.dev/granary/actors/internal]
          deny: [{pkg: granary.dev/granary/actors, desc: "see the import order in ARCHITECTURE.md"}]
        actors-tenantgrain:
          files: ["**/actors/tenantgrain/*.go", "!$test"]
          list-mode: lax
          allow: [granary.dev/granary/actors/grain, granary.dev/granary/actors/models, granary.dev/granary/actors/redaction, granary.dev/granary/actors/sched, granary.dev/granary/actors/webhook, granary.dev/granary/actors/internal]
          deny: [{pkg: granary.dev/granary/actors, desc: "see the import order in ARCHITECTURE.md"}]
        actors-kbgrain:
          files: ["**/actors/kbgrain/*.go", "!$test"]
          list-mode: lax
          allow: [granary.dev/granary/actors/accesseffect, granary.dev/granary/actors/drafts, granary.dev/granary/actors/offload, granary.dev/granary/actors/grain, granary.dev/granary/actors/ingest, granary.dev/granary/actors/kbindex, granary.dev/granary/actors/models, granary.dev/granary/actors/retrieval, granary.dev/granary/actors/sched, granary.dev/granary/actors/sourcesync, granary.dev/granary/actors/supervise, granary.dev/granary/actors/redaction, granary.dev/granary/actors/replication, granary.dev/granary/actors/kbread, granary.dev/granary/actors/kbtables, granary.dev/granary/actors/kbimages, granary.dev/granary/actors/vectorcheck, granary.dev/granary/actors/internal]
          deny: [{pkg: granary.dev/granary/actors, desc: "see the import order in ARCHITECTURE.md"}]
        actors-restore:
          files: ["**/actors/restore/*.go", "!$test"]
          list-mode: lax
          allow: [granary.dev/granary/actors/grain, granary.dev/granary/actors/kbgrain, granary.dev/granary/actors/tenantgrain, granary.dev/granary/actors/kbindex, granary.dev/granary/actors/internal]
          deny: [{pkg: granary.dev/granary/actors, desc: "see the import order in ARCHITECTURE.md"}]
        internal:
          files: ["**/internal/{domain,pipeline,search,breaker,cache,clip,s3,tracing}/**", "!$test"]
          deny:
            - {pkg: granary.dev/granary/actors, desc: "plain packages know no actor"}
        connector:
          # website declares the settings of the crawler in internal/pipeline/site.
          files: ["**/internal/connector/**", "!**/connectortest/*.go", "!**/website/*.go", "!$test"]
          list-mode: lax
          allow: [granary.dev/granary/internal/connector, granary.dev/granary/internal/ctxtime, granary.dev/granary/internal/domain/principal, granary.dev/granary/internal/s3, granary.dev/granary/internal/slackexport, granary.dev/granary/client/sources, granary.dev/granary/client/backoff]
          deny:
            - {pkg: granary.dev/granary, desc: "a connector knows only its source"}
            - {pkg: os, desc: "a connector uses neither the server's environment nor its files"}
        ratelimit:
          files: ["**/actors/ratelimit/*.go", "!$test"]
          list-mode: strict
          allow: [$gostd, granary.dev/granary/internal/domain/apierror, granary.dev/granary/internal/domain/kb, granary.dev/granary/internal/domain/tenant]
        breaker:
          files: ["**/internal/breaker/*.go", "!$test"]
          list-mode: strict
          allow: [$gostd, github.com/failsafe-go/failsafe-go, granary.dev/granary/client/backoff, granary.dev/granary/internal/fair, granary.dev/granary/internal/waits]
        protocol:
          files: ["**/cluster/protocol/*.go", "!$test"]
          deny:
            - {pkg: github.com/asynkron/protoactor-go, desc: "the protocol is pure"}
            - {pkg: granary.dev/granary, desc: "the protocol is pure"}
            - {pkg: net, desc: "the protocol is pure"}
            - {pkg: os, desc: "the protocol is pure"}
        scaling:
          files: ["**/cluster/scaling/**/*.go", "!$test"]
          list-mode: strict
          allow: [$gostd, granary.dev/granary/cluster/scaling]
        cluster:
          files: ["**/cluster/*.go", "!**/cli/cluster/*.go", "!$test"]
          deny:
            - {pkg: granary.dev/granary/internal/domain, desc: "the cluster knows no grain by name"}
            - {pkg: granary.dev/granary/internal/pipeline, desc: "the cluster knows no grain by name"}
            - {pkg: granary.dev/granary/internal/search, desc: "the cluster knows no grain by name"}
            - {pkg: granary.dev/granary/internal/cache, desc: "the cluster knows no grain by name"}
            - {pkg: granary.dev/granary/internal/breaker, desc: "the cluster knows no grain by name"}
            - {pkg: granary.dev/granary/actors, desc: "actors and cluster never import each other"}
            - {pkg: granary.dev/granary/gateway, desc: "nothing imports upwards"}
            - {pkg: granary.dev/granary/storage, desc: "nothing imports upwards"}
            - {pkg: granary.dev/granary/cmd, desc: "nothing imports upwards"}
        transport:
          files: ["**/cluster/transport/*.go", "!$test"]
          deny:
            - {pkg: granary.dev/granary/internal/domain, desc: "the cluster knows no grain by name"}
            - {pkg: granary.dev/granary/internal/pipeline, desc: "the cluster knows no grain by name"}
            - {pkg: granary.dev/granary/internal/search, desc: "the cluster knows no grain by name"}
            - {pkg: granary.dev/granary/internal/cache, desc: "the cluster knows no grain by name"}
            - {pkg: granary.dev/granary/internal/breaker, desc: "the cluster knows no grain by name"}
            - {pkg: granary.dev/granary/actors, desc: "the transport knows addresses and encoded messages"}
            - {pkg: granary.dev/granary/cluster, desc: "nothing imports upwards"}
            - {pkg: granary.dev/granary/gateway, desc: "nothing imports upwards"}
            - {pkg: granary.dev/granary/storage, desc: "nothing imports upwards"}
            - {pkg: granary.dev/granary/cmd, desc: "nothing imports upwards"}
            - {pkg: github.com/asynkron/protoactor-go, desc: "its remote cannot cap what is in flight"}
        gossip:
          files: ["**/cluster/gossip/*.go", "!$test"]
          deny:
            - {pkg: granary.dev/granary/internal/domain, desc: "the cluster knows no grain by name"}
            - {pkg: granary.dev/granary/internal/pipeline, desc: "the cluster knows no grain by name"}
            - {pkg: granary.dev/granary/internal/search, desc: "the cluster knows no grain by name"}
            - {pkg: granary.dev/granary/internal/cache, desc: "the cluster knows no grain by name"}
            - {pkg: granary.dev/granary/internal/breaker, desc: "the cluster knows no grain by name"}
            - {pkg: granary.dev/granary/actors, desc: "actors and cluster never import each other"}
            - {pkg: granary.dev/granary/gateway, desc: "nothing imports upwards"}
            - {pkg: granary.dev/granary/storage, desc: "nothing imports upwards"}
            - {pkg: granary.dev/granary/cmd, desc: "nothing imports upwards"}
            - {pkg: github.com/asynkron/protoactor-go, desc: "gossip is membership only"}
        storage:
          files: ["**/storage/**/*.go", "!$test"]
          deny:
            - {pkg: granary.dev/granary/actors, desc: "adapters know the ports and the domain only"}
            - {pkg: granary.dev/granary/internal/search, desc: "adapters know the ports and the domain only"}
            - {pkg: granary.dev/granary/internal/pipeline, desc: "adapters know the ports and the domain only"}
            - {pkg: granary.dev/granary/gateway, desc: "nothing imports upwards"}
            - {pkg: granary.dev/granary/cmd, desc: "nothing imports upwards"}
            - {pkg: granary.dev/granary/proto, desc: "adapters speak domain types"}
            - {pkg: github.com/asynkron/protoactor-go, desc: "only in actors and cluster"}
        gateway:
          files: ["**/gateway/**/*.go", "!$test"]
          deny:
            - {pkg: granary.dev/granary/cluster, desc: "the gateway reaches grains through its own port"}
            - {pkg: granary.dev/granary/storage, desc: "ports are declared beside their consumer"}
            - {pkg: granary.dev/granary/actors, desc: "the gateway knows the API and the domain's errors"}
            - {pkg: granary.dev/granary/internal/search, desc: "the gateway knows the API and the domain's errors"}
            - {pkg: granary.dev/granary/internal/pipeline, desc: "the gateway knows the API and the domain's errors"}
            - {pkg: granary.dev/granary/cmd, desc: "nothing imports upwards"}
            - {pkg: github.com/asynkron/protoactor-go, desc: "only in actors and cluster"}
        gateway-rpc:
          files: ["**/gateway/rpc/*.go", "!$test"]
          deny: [{pkg: granary.dev/granary/gateway, desc: "every part of the gateway imports it"}]
        gateway-caller:
          files: ["**/gateway/caller/*.go", "!$test"]
          deny: [{pkg: granary.dev/granary/gateway/service, desc: "handlers import authentication, not the reverse"}]
        gateway-services:
          files: ["**/gateway/service/**/*.go", "!$test"]
          deny:
            - {pkg: granary.dev/granary/gateway/service/, desc: "services share code through service.Backend"}
            - {pkg: granary.dev/granary/gateway/transfer, desc: "it imports the services"}
        prometheus:
          files: ["**/*.go", "!**/cmd/internal/metrics/*.go", "!**/cmd/granary-autoscaler/*.go", "!$test"]
          deny:
            - {pkg: github.com/prometheus, desc: "parts count by themselves, cmd/internal/metrics shows it"}
        tracing:
          files: ["**/tracing/*.go", "!$test"]
          deny:
            - {pkg: granary.dev/granary, desc: "every layer imports it"}
        opentelemetry:
          files: ["**/*.go", "!**/tracing/*.go", "!**/tracing/**/*.go", "!**/cmd/internal/otlp/*.go", "!$test"]
          deny:
            - {pkg: go.opentelemetry.io, desc: "package tracing decides what a span can say"}
        redis:
          files: ["**/*.go", "!**/storage/redis/*.go", "!**/storage/redistest/*.go", "!$test"]
          deny:
            - {pkg: github.com/redis, desc: "only in storage/redis"}
        acceptance:
          files: ["**/deploy/acceptance/*.go"]
          list-mode: lax
          allow:
            - granary.dev/granary/deploy/acceptance/recording
            - granary.dev/granary/internal/llm/llmtest
            - granary.dev/granary/internal/testkit
          deny:
            - {pkg: granary.dev/granary, desc: "scenarios know only the built binary"}
        client:
          files: ["**/client/*.go", "**/client/sources/*.go", "!$test"]
          list-mode: lax
          allow: [granary.dev/granary/client, granary.dev/granary/proto/gen/granary/v1]
          deny:
            - {pkg: granary.dev/granary, desc: "programs that import it get nothing of the server"}
        backoff:
          files: ["**/client/backoff/*.go", "!$test"]
          list-mode: strict
          allow: [$gostd]
        cli-backup:
          # Verifying a backup and restoring it into an empty store need no server.
          files: ["**/cmd/internal/cli/backup/*.go", "!$test"]
          list-mode: lax
          allow: [granary.dev/granary/proto/gen, granary.dev/granary/internal/domain/apierror, granary.dev/granary/internal/domain/kb, granary.dev/granary/internal/domain/storeapi,
            granary.dev/granary/internal/reload, granary.dev/granary/internal/s3, granary.dev/granary/storage/backup, granary.dev/granary/storage/sealed, granary.dev/granary/storage/embedded, granary.dev/granary/storage/postgres,
            granary.dev/granary/cmd/internal/storeops, granary.dev/granary/cmd/internal/cli/cmdutil, granary.dev/granary/cmd/internal/cli/output, granary.dev/granary/cmd/internal/cli/resource]
          deny:
            - {pkg: granary.dev/granary, desc: "the backup commands use the public API and the stores only"}
        cli-nouns:
          # "granary sync", in doc, hands websites to connector.
          files: ["**/cmd/internal/cli/*/*.go", "!**/cmd/internal/cli/doc/sync.go", "!$test"]
          list-mode: lax
          allow: [granary.dev/granary/cmd/internal/cli/cmdutil, granary.dev/granary/cmd/internal/cli/output, granary.dev/granary/cmd/internal/cli/resource,
            granary.dev/granary/cmd/internal/cli/questions]
          deny:
            - {pkg: granary.dev/granary/cmd/internal/cli, desc: "the packages of commands do not import each other"}
        cli:
          files: ["**/cmd/internal/cli/*.go", "**/cmd/internal/cli/*/*.go", "!**/cmd/internal/cli/backup/*.go", "!$test"]
          # The stable reasons of errors are part of the API; an export of the audit is
          # verified without a server; the tools of assistants are clients, too; answers are judged
          # by the same pure functions as in a server's test runs; a dry run of an import converts records as the server would;
          # `ask --attach` reads no more than the server accepts.
          list-mode: lax
          allow: [granary.dev/granary/internal/domain/apierror, granary.dev/granary/internal/domain/kb, granary.dev/granary/internal/domain/settings, granary.dev/granary/internal/domain/tenant,
            granary.dev/granary/internal/domain/auditchain, granary.dev/granary/internal/domain/principal, granary.dev/granary/internal/domain/record, granary.dev/granary/cluster/scaling/backtest,
            granary.dev/granary/gateway/mcp/toolserver, granary.dev/granary/gateway/tools, granary.dev/granary/internal/domain/quality$, granary.dev/granary/internal/domain/attachment]
          deny:
            - {pkg: granary.dev/granary/internal/domain, desc: "the command line is a client of the public API"}
            - {pkg: granary.dev/granary/internal/pipeline, desc: "the command line is a client of the public API"}
            - {pkg: granary.dev/granary/internal/search, desc: "the command line is a client of the public API"}
            - {pkg: granary.dev/granary/internal/cache, desc: "the command line is a client of the public API"}
            - {pkg: granary.dev/granary/internal/breaker, desc: "the command line is a client of the public API"}
            - {pkg: granary.dev/granary/actors, desc: "the command line is a client of the public API"}
            - {pkg: granary.dev/granary/gateway, desc: "the command line is a client of the public API"}
            - {pkg: granary.dev/granary/cluster, desc: "the command line is a client of the public API"}
            - {pkg: granary.dev/granary/storage, desc: "the command line is a client of the public API"}
    forbidigo:
      forbid:
        - {pattern: '^fmt\.Print.*$', msg: "output goes to an injected writer"}
        - {pattern: '^log\.(Print|Fatal|Panic).*$', msg: "log with an injected slog.Logger"}
        - {pattern: '^panic$', msg: "return an error"}
        - {pattern: '^os\.Exit$', msg: "only main exits"}
      analyze-types: true
    revive:
      rules:
        - name: exported
        - name: context-as-argument
        - name: error-return
        - name: error-naming
        - name: indent-error-flow
        - name: unreachable-code
        - name: superfluous-else
  exclusions:
    generated: strict
    paths: [proto/gen, build, data]
    rules:
      - path: _test\.go
        linters: [forbidigo, noctx, bodyclose, errcheck, errorlint, usestdlibvars]
      # Type names an event; the package says what it is for.
      - path: ^internal/domain/(kb/(event|connector|generation_events|erasure)|tenant/events)\.go
        text: 'exported method \w+\.Type should have comment'
      # Names that say more than Entry or Registered would.
      - path: ^internal/domain/(kb|tenant)/
        text: 'stutters'
      - path: (^|/)storagetest/
        linters: [forbidigo]
      # Links and doors of tests live as long as the test does.
      - path: ^cmd/testkit/nodetest/
        linters: [noctx]
      # The conformance suite of connectors is test code.
      - path: ^internal/connector/connectortest/
        linters: [noctx, bodyclose]
      # main exits; tools of the build print.
      - path: ^tools/release/
        linters: [forbidigo]
      - path: ^cmd/(granary/main|granary-kms/main|granary-autoscaler/main|dev/.*|testkit/nodetest/.*)\.go
        linters: [forbidigo]
formatters:
  enable: [gofmt, gci, golines]
  settings:
    golines:
      max-len: 120
      tab-len: 4
      # Aligning struct tags would change lines that are short enough.
      reformat-tags: false
      # Wrap the arguments of the last call, and keep log.With(…).Error( on one line.
      chain-split-dots: false
    gci:
      # The groups of imports, in this order.
      sections: [standard, default, prefix(granary.dev/granary)]
  exclusions:
    generated: strict
