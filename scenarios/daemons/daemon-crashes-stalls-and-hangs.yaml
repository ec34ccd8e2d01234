# The daemon of h1 is killed and stays away for 10 s, stalls for 15 s, and hangs until its keeper kills it. Then all daemons are killed
# at once, and that of h1 returns last.
#
# Expected: the guest waits each time, and goes on where it was.
name: A daemon crashes, stalls and hangs
duration: 105s
cluster: { hosts: 3, keepers: on, guest: process }
vms:
  - { name: web, on: h1 }
steps:
  - { at: 2s, stopDaemon: h1 }
  - { at: 12s, startDaemon: h1 }
  - { at: 20s, freeze: h1, for: 15s }
  - { at: 42s, freeze: h1, for: 1h, thread: control }
  - { at: 78s, stopDaemon: h1 }
  - { at: 78s, stopDaemon: h2 }
  - { at: 78s, stopDaemon: h3 }
  - { at: 80s, startDaemon: h2 }
  - { at: 81s, startDaemon: h3 }
  - { at: 95s, startDaemon: h1 }
expect:
  - { at: 19s, vm: web, state: writing, on: [h1] }
  - { at: 41s, vm: web, state: writing, on: [h1] }
  - { at: 77s, vm: web, state: writing, on: [h1] }
  - { at: 105s, vm: web, state: writing, on: [h1] }
  - { counter: restartAttempts, max: 0 }
