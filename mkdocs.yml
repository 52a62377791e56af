# The documentation site. `make docs` builds it, and `mkdocs serve` then shows each change at once.
site_name: Quorate
site_description: Raft consensus in C++23, as a library and as an etcd-compatible server
repo_url: !ENV [REPOSITORY_URL, null]  # scripts/release sets it
edit_uri: ""
site_dir: build/site
strict: true
use_directory_urls: false
hooks: [docs/site/hooks.py]
extra_css: [site/style.css]
plugins:
  - search: {separator: '\W+'}  # as in docs/site/search.js

theme:
  name: material
  font: false  # the default fonts come from another host
  features: [navigation.tabs, navigation.sections]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: {icon: material/weather-night, name: Use dark colours}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: {icon: material/weather-sunny, name: Use light colours}

markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - sane_lists
  - toc:
      permalink: true
      # These anchors are the same as on platforms that host repositories.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}

nav:
  - Home:
      - Introduction: index.md
      - contents.md
      - 中文简介: source/README.zh-CN.md
      - evidence.md
      - Changes: source/CHANGELOG.md
  - Server:
      - Overview: server/README.md
      - Set up:
          - Install: server/install.md
          - Debian packages: server/debian.md
          - "Migrate from etcd, and back": server/migrate.md
          - Three hosts with TLS: server/three-hosts.md
          - Kubernetes: server/kubernetes.md
          - Helm chart: server/helm.md
          - Patroni: server/patroni.md
          - Sizing: server/sizing.md
      - Operate:
          - Monitoring: server/monitoring.md
          - Backup and disaster recovery: server/backup.md
          - Undo a deletion: server/undo.md
          - Back up an etcd cluster: server/back-up-etcd.md
          - Disk space: server/disk-space.md
          - Members: server/members.md
          - Upgrade: server/upgrade.md
          - Troubleshooting: server/troubleshooting.md
          - Console: server/console.md
          - Logs: server/logs.md
      - Secure:
          - TLS: server/tls.md
          - Permissions and audit: server/permissions.md
          - What is protected: source/SECURITY.md
          - server/attacks.md
      - Evaluate:
          - server/differences.md
          - server/clients.md
          - Failure scenarios: server/accidents.md
          - server/limits.md
          - server/performance.md
  - Library:
      - From first steps to production:
          - library/tutorial.md
          - library/testing.md
          - library/typed.md
          - library/requests.md
          - library/authorization.md
          - library/reads.md
          - library/guarantees.md
          - library/membership.md
          - library/multi-raft.md
          - library/operate.md
          - library/backups.md
          - library/upgrades.md
          - library/troubleshooting.md
      - Other interfaces:
          - library/state-machines.md
          - library/conformance.md
          - library/sessions.md
          - library/c-abi.md
          - library/core.md
      - Other libraries:
          - library/comparison.md
          - library/from-nuraft.md
          - library/from-braft.md
  - Learning:
      - learning/course.md
      - learning/course.zh-CN.md
      - learning/playground.md
      - learning/rules.md
      - learning/raftcheck.md
      - learning/raftcheck.zh-CN.md
      - learning/lab-suite.md
      - learning/simulator.md
      - learning/timeline.md
      - learning/explorer.md
  - Reference:
      - Flags: reference/flags.md
      - Metrics: reference/metrics.md
      - quorate ctl: reference/ctl.md
      - C++ API: api/index.html
      - reference/stability.md
      - reference/glossary.md
      - Formats:
          - reference/formats/wal.md
          - reference/formats/message.md
          - reference/formats/frame.md
          - reference/formats/handshake.md
          - reference/formats/state.md
          - reference/formats/packet.md
          - reference/formats/typed.md
          - reference/formats/trace.md
  - Internals:
      - internals/architecture.md
      - internals/store.md
      - internals/http.md
      - internals/starts.md
      - internals/adr/README.md
      - Contribute:
          - source/CONTRIBUTING.md
          - internals/building.md
          - internals/testing.md
          - internals/benchmarks.md
          - internals/transcripts.md
          - internals/scenarios.md
          - internals/releasing.md
  - Playground: playground.html
  - Check your Raft: timeline.html
