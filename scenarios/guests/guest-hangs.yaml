# Guests hang: their heartbeats and their disk I/O stop.
#
# Expected: the host reports the hang, and the master has the guest killed and restarted on the same host. When it hangs
# again soon, it is restarted on another host. The same goes for `near`, which runs on the master's host. `left` is left
# alone by its own setting, and `plain` because it is not protected.
name: A guest hangs, and hangs again soon
duration: 180s
cluster: { hosts: 3 }
vms:
  - { name: web, on: h2 }
  - { name: near, on: h1 }
  - { name: left, on: h2, whenHung: leave }
  - { name: plain, on: h2, protected: false }
steps:
  - { at: 10s, hangGuest: web }
  - { at: 10s, hangGuest: near }
  - { at: 10s, hangGuest: left }
  - { at: 10s, hangGuest: plain }
  - { at: 80s, hangGuest: web }
  - { at: 80s, hangGuest: near }
expect:
  - { at: 50s, vm: web, state: running, on: [h2] }
  - { at: 79s, vm: web, state: writing, on: [h2] }
  - { at: 140s, vm: web, state: writing, on: [h1, h3] }
  - { at: 79s, vm: near, state: writing, on: [h1] }
  - { at: 140s, vm: near, state: writing, on: [h2, h3] }
  - { at: 140s, protected: web }
  - { from: 0s, to: 180s, vm: left, never: "off" }
  - { from: 0s, to: 180s, vm: plain, never: "off" }
  - { at: 180s, vm: left, state: running, on: [h2] }
  - { at: 180s, vm: plain, state: running, on: [h2] }
  - { vm: web, restartedWithin: 60s }
  - { vm: near, restartedWithin: 60s }
  - { counter: restartAttempts, min: 4, max: 4 }
  - { counter: restartAttemptsFailed, max: 0 }
  - { counter: elections, max: 0 }
