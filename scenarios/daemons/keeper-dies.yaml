# The keeper of h1 is killed, and its daemon starts another. Then the daemon is killed, and during the grace the new keeper too.
#
# Expected: the first death changes nothing. After the second the host counts as dead.
name: A keeper dies
duration: 20s
cluster: { hosts: 3, keepers: on, guest: process }
vms:
  - { name: web, on: h1 }
steps:
  - { at: 2s, killKeeper: h1 }
  - { at: 5s, stopDaemon: h1 }
  - { at: 15s, killKeeper: h1 }
expect:
  - { from: 0s, to: 7s, vm: web, never: paused }
  - { at: 15s, vm: web, state: waiting, for: lock }
  - { at: 17500ms, vm: web, state: running, on: [h2, h3] }
