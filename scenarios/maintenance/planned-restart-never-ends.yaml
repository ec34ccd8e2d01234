# The daemon does not come back from a planned restart, and the voters do their worst: their clocks are 10% fast while
# the holder's is 10% slow, and both restart and forget their promises. The lease is 20 s for a restart of 15 s.
#
# Expected: `web` runs on h1 for the whole time that was asked for. Its guard pauses it before another host starts it.
name: The daemon does not return from a planned restart
duration: 30s
cluster:
  hosts: 3
  drift: { h1: -10%, h2: 10%, h3: 10% }
vms:
  - { name: web, on: h1, disks: [1MiB] }
steps:
  - { at: 2s, prepareRestart: h1, for: 15s }
  - { at: 3s, stopDaemon: h1 }
  - { at: 3s, restartDaemon: h2 }
  - { at: 3s, restartDaemon: h3 }
expect:
  - { from: 0s, to: 18s, vm: web, never: paused }
  - { at: 18s, vm: web, state: running, on: [h1] }
  - { at: 28s, vm: web, state: writing, on: [h2, h3] }
  - { counter: pauses, min: 1, max: 1 }
  - { counter: restartAttemptsFailed, max: 0 }
