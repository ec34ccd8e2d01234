# A guest that waits for storage is not treated as hung. The only replica of its disk does not respond for over a
# minute, and the guest sends no heartbeats meanwhile.
#
# Expected: its host reports it as silent, not hung, because a request is in flight. It is not restarted, since the disk
# would be as slow on any other host, and it continues when the disk responds.
name: A silent guest that waits for its storage is no guest that hangs
duration: 110s
cluster: { hosts: 3 }
vms:
  - { name: web, on: h2, policy: { failuresToTolerate: 0 }, storageHosts: [h3] }
steps:
  - { at: 10s, slowDisk: h3, by: 70s }
  - { at: 80s, slowDisk: h3, by: 0ms }
expect:
  - { at: 79s, vm: web, state: running, on: [h2] }
  - { from: 0s, to: 110s, vm: web, never: "off" }
  - { from: 0s, to: 110s, vm: web, never: paused }
  - { from: 0s, to: 110s, vm: web, never: waiting }
  - { at: 110s, vm: web, state: writing, on: [h2] }
  - { counter: restartAttempts, max: 0 }
