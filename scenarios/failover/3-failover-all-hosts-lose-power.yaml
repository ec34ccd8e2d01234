# The whole cluster loses power, and the hosts return one by one. Which VMs must run is recorded only in their objects.
#
# Expected: the hosts that are back elect a master, and each VM starts as soon as its own objects are accessible. `far`
# does not wait for h1, nor `near` for h4; meanwhile the wait list shows what `near` lacks.
name: All hosts lose their power
duration: 90s
cluster: { hosts: 4 }
vms:
  - { name: far, on: h2, storageHosts: [h2, h3, h4] }
  - { name: near, on: h1, storageHosts: [h1, h2, h3] }
steps:
  - { at: 10s, crash: h1 }
  - { at: 10s, crash: h2 }
  - { at: 10s, crash: h3 }
  - { at: 10s, crash: h4 }
  - { at: 20s, boot: h3 }
  - { at: 25s, boot: h4 }
  - { at: 50s, boot: h1 }
expect:
  - { at: 19s, vm: "*", state: "off" }
  - { at: 49s, vm: far, state: writing, on: [h3, h4] }
  - { at: 49s, vm: near, state: waiting, for: storage }
  - { at: 49s, masters: [[h3, h4]] }
  - { at: 80s, vm: near, state: writing, on: [h1, h3, h4] }
  - { at: 80s, protected: "*" }
  - { at: 80s, masters: [[h1, h3, h4]] }
  - { counter: restartAttemptsFailed, max: 0 }
