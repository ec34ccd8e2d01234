# A slow restart of the master's daemon, after `host prepare-restart`. The others elect a new master, which finds `web`
# missing and its lease extended. Later the same host loses its power, without preparation.
#
# Expected: `web` keeps running on h1 during the restart. After the power loss it fails over in the usual time.
name: A planned restart pauses no guest
duration: 45s
cluster: { hosts: 3 }
vms:
  - { name: web, on: h1, disks: [1MiB] }
steps:
  - { at: 2s, prepareRestart: h1, for: 15s }
  - { at: 3s, stopDaemon: h1 }
  - { at: 15s, startDaemon: h1 }
  - { at: 35s, crash: h1 }
expect:
  - { at: 14s, masters: [[h2, h3]] }
  - { at: 34s, vm: web, state: writing, on: [h1] }
  - { at: 41s, vm: web, state: writing, on: [h2, h3] }
  - { counter: pauses, max: 0 }
  - { counter: restartAttempts, max: 1 }
