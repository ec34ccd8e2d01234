# The master's daemon stalls for 20 s and then continues. Its guest is not frozen with it, so the guard pauses the guest
# at its deadline. h3 dies during the stall.
#
# Expected: a new master takes over and restarts the VMs of both hosts. The old master notices its stall before it acts,
# and steps down. Its old guest is killed, because the lock was taken over.
name: The master stalls and continues
duration: 90s
cluster: { hosts: 4 }
vms:
  - { name: own, on: h1, storageHosts: [h1, h2, h4] }
  - { name: web, on: h3, storageHosts: [h2, h3, h4] }
steps:
  - { at: 10s, freeze: h1, for: 20s }
  - { at: 18s, crash: h3 }
expect:
  - { at: 17s, masters: [[h2, h3, h4]] }
  - { at: 29s, vm: own, state: writing, on: [h2, h4] }
  - { at: 29s, vm: web, state: writing, on: [h2, h4] }
  - { at: 29s, masters: [[h2, h4]] }
  - { at: 45s, masters: [[h1, h2, h4]] }
  - { at: 60s, vm: "*", state: writing, on: [h2, h4] }
  - { at: 60s, protected: "*" }
  - { vm: web, restartedWithin: 8s }
  - { vm: own, restartedWithin: 10s } # a frozen host still accepts connections, so the master waits for it
  - { counter: restartAttempts, min: 2, max: 2 }
  - { counter: restartAttemptsFailed, max: 0 }
