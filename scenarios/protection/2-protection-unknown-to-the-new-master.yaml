# The master reads the metadata again when accessibility changes (patent, section 2). `web` is powered on while h2 is
# isolated, and all hosts with its objects are down when h2 reconnects, so h2 cannot learn that `web` is protected.
#
# Expected: `web` is on no wait list while its objects are unreachable. When they return, the repeated read finds it
# protected, and it is restarted. h2 already knew that `seen` is protected, so that VM is on the wait list throughout.
name: A VM that the new master has never heard of comes back
duration: 100s
cluster: { hosts: 5 }
vms:
  - { name: web, storageHosts: [h3, h4, h5], powered: "off" }
  - { name: seen, on: h1, storageHosts: [h1, h4, h2] }
steps:
  - { at: 2s, partition: both, groups: [[h2], [h1, h3, h4, h5]] }
  - { at: 5s, powerOn: web, via: h3 }
  - { at: 10s, crash: h3 }
  - { at: 10s, crash: h4 }
  - { at: 10s, crash: h5 }
  - { at: 10s, crash: h1 }
  - { at: 12s, heal: all }
  - { at: 40s, boot: h4 }
  - { at: 60s, boot: h5 }
expect:
  - { at: 9s, vm: web, state: writing, on: [h3] }
  - { at: 35s, masters: [[h2]] }
  - { at: 35s, vm: web, state: "off" }
  - { at: 35s, vm: seen, state: waiting, for: storage }
  - { from: 11s, to: 59s, vm: web, never: running }
  - { at: 55s, vm: seen, state: writing, on: [h2, h4] }
  - { at: 80s, vm: web, state: writing, on: [h2, h4, h5] }
  - { at: 90s, protected: "*" }
  - { counter: restartAttemptsFailed, max: 0 }
