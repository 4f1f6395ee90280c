# Muster cluster configuration. Use it with muster config diff and muster config apply.
domains:
  - example.test
  - second.test
settings:
  archive.max_age: 365d
  backup.deduplicate: true
  backup.keep: 7
  chat.idle_timeout: 15m
  cucm.interval: 2m
  cucm.user: muster-axl
  cucm.write_dnd: true
  ldap.base: ou=people,dc=example,dc=test
  ldap.kind: active-directory
  ldap.servers: ldaps://127.0.0.1:1
  ldap.timeout: 5s
  presence.end_times: true
  rooms.for_groups: Legal
  rooms.history: 30
  roster.max_contacts: 500
  search.groups: '@contacts, Legal'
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
