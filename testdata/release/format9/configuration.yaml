# Muster cluster configuration. Use it with muster config diff and muster config apply.
domains:
  - example.test
  - second.test
settings:
  archive.max_age: 365d
  backup.deduplicate: true
  backup.keep: 7
  callmanager.interval: 2m
  callmanager.user: muster-axl
  callmanager.write_dnd: true
  directory.base: ou=people,dc=example,dc=test
  directory.kind: active-directory
  directory.servers: ldaps://127.0.0.1:1
  directory.timeout: 5s
  presence.away_when_lost: true
  presence.end_times: true
  rooms.history: 30
  rooms.remote_join: invited
  roster.max_contacts: 500
secrets: {}
roles:
  alice@example.test: help-desk
redundancy_groups:
  group-1:
    nodes: [n1]
    ha: true
user_groups:
  Legal:
    - bob@example.test
roster_groups: {}
wall_groups: {}
group_rights:
  Legal:
    role: auditor
walls: {}
