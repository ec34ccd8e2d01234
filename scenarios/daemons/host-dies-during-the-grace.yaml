# The daemon of h1 stalls, and 10 s later the host loses its power. Afterwards h2, whose daemon is healthy, loses its power too.
#
# Expected: the VM waits only while the keeper asks for that. A dead host gets no grace.
name: A host dies during the grace
duration: 35s
cluster: { hosts: 3, keepers: on, guest: process }
vms:
  - { name: web, on: h1, affinity: { hosts: [h1, h2] } }
steps:
  - { at: 2s, freeze: h1, for: 15s }
  - { at: 12s, crash: h1 }
  - { at: 17s, boot: h1 }
  - { at: 28s, crash: h2 }
expect:
  - { at: 12s, vm: web, state: waiting, for: lock }
  - { at: 14500ms, vm: web, state: running, on: [h2] }
  - { at: 32500ms, vm: web, state: running, on: [h1] }
