version: "2"
run:
  build-tags: [integration, packages, vmguest]
linters:
  default: standard
  enable:
    - depguard
    - errorlint
    - fatcontext
    - funlen
    - godot
    - loggercheck
    - misspell
    - modernize
    - nilnesserr
    - nolintlint
    - revive
    - sloglint
    - unconvert
    - usestdlibvars
  settings:
    depguard:
      rules:
        libraries:
          list-mode: lax
          files: ["!**/daemons/**", "!**/bench/**", "!**/*_test.go", "!**/docs/**", "!**/examples/**", "!**/internal/testserver/**"]
          deny:
            - {pkg: go.uber.org/zap, desc: libraries take *slog.Logger}
            - {pkg: github.com/jmoiron/sqlx, desc: databases belong to daemons/internal/store}
            - {pkg: github.com/lib/pq, desc: databases belong to daemons/internal/store}
            - {pkg: github.com/go-sql-driver/mysql, desc: databases belong to daemons/internal/store}
            - {pkg: modernc.org/sqlite, desc: databases belong to daemons/internal/store}
            - {pkg: github.com/prometheus, desc: metrics belong to daemons; libraries offer hooks}
            - {pkg: github.com/go-cyborg/cyborg/daemons, desc: libraries must not import the daemons}
            - {pkg: os/exec, desc: libraries do not shell out}
        amqp:
          list-mode: lax
          files: ["!**/rpc/amqp/**", "!**/bench/**", "!$test"]
          deny:
            - {pkg: github.com/rabbitmq/amqp091-go, desc: only rpc/amqp speaks to the broker}
        schema:
          list-mode: lax
          files: ["!**/pci/specschema/**", "!$test"]
          deny:
            - {pkg: github.com/kaptinlin/jsonschema, desc: only pci/specschema validates schemas}
        gophercloud:
          list-mode: lax
          files: ["!**/reconcile/placement/**", "!**/client/**", "!**/daemons/**", "!**/bench/**", "!**/docs/zeroarguments_test.go"]
          deny:
            - {pkg: github.com/gophercloud/gophercloud, desc: only client, reconcile/placement and the daemons are OpenStack clients}
        agent:
          list-mode: lax
          files: ["**/daemons/agent/**", "**/daemons/internal/drivers/**"]
          deny:
            - {pkg: github.com/go-cyborg/cyborg/daemons/internal/store, desc: the agent has no database}
            - {pkg: github.com/jmoiron/sqlx, desc: the agent has no database}
    errcheck:
      exclude-functions:
        - fmt.Fprintf
        - fmt.Fprintln
        - fmt.Fprint
        - (io.Closer).Close
        - (*os.File).Close
        - (*database/sql.Rows).Close
        - (io.ReadCloser).Close
    funlen:
      lines: -1 # blank lines and one field per line must cost nothing
      statements: 60
    revive:
      rules:
        - name: exported
        - name: package-comments
        - name: context-as-argument
        - name: error-naming
        - name: receiver-naming
    staticcheck:
      checks: ["all", "-ST1000", "-ST1003", "-ST1005", "-QF1001", "-QF1008", "-ST1016"]
  exclusions:
    rules:
      - path: _test\.go
        linters: [funlen, revive, godot, errcheck]
      - path: (names|misspelt|mistakes)_test\.go # these tests contain deliberate misspellings
        linters: [misspell]
      - path: rpc/vectors_topology_test\.go # deprecated APIs are tested until they are removed
        linters: [staticcheck]
        text: "SA1019: .*rpc/amqp.* is deprecated"
      - linters: [errcheck]
        text: Error return value of .*(Close|Rollback).* is not checked
      - path: (^|/)(ovo|rpc|pci|nvme|arq|reconcile|bench|examples)/
        linters: [funlen]
formatters:
  enable:
    - gci
    - gofumpt
  settings:
    gci:
      sections: [standard, default, prefix(github.com/go-cyborg/cyborg)]
      custom-order: true
  exclusions:
    paths: [testdata]
