# A user powers off a VM while the whole storage network is down, so no record can be changed.
#
# Expected: the guest stops anyway. Its host remembers the power-off until it can be recorded, and the master does not
# restart `web` before or after that.
name: A user powers a VM off, and nobody can record it
duration: 80s
cluster: { hosts: 3 }
vms: [{ name: web, count: 2, on: h2 }]
steps:
  - { at: 10s, partition: storage, groups: [[h1], [h2], [h3]] }
  - { at: 20s, powerOff: web-1, via: h2 }
  - { at: 45s, heal: all }
expect:
  - { at: 40s, vm: web-1, state: "off" }
  - { from: 15s, to: 80s, vm: web-1, never: running }
  - { at: 70s, vm: web-1, state: "off" }
  - { at: 70s, vm: web-2, state: writing, on: [h2] }
  - { at: 70s, protected: web-2 }
  - { counter: restartAttempts, max: 0 }
