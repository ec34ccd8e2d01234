# shop restarts on h1, where till cannot start. shop is migrated, and till follows it.
name: A group moves on when one member can never start on its host
duration: 31s
cluster: { hosts: 4 }
vms:
  - { name: shop, on: h4, together: store, affinity: { hosts: [h1, h2], ranks: { h1: 1 } } }
  - { name: till, on: h4, together: store }
steps:
  - { at: 2s, failStart: till, on: [h1] }
  - { at: 8s, crash: h4 }
expect:
  - { at: 30s, vm: till, state: writing, on: [h2, h3] }
  - { at: 30s, together: [shop, till] }
