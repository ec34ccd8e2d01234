# An HA link fails in one direction: h2 receives nothing from the master, but the master still receives from h2.
#
# Expected: a one-way link counts as down. h2 forms its own partition. Its guest keeps running and is left alone,
# because its lock is held. After the link heals, one master is left.
name: The HA network carries nothing from the master to one host
duration: 60s
cluster: { hosts: 3 }
vms:
  - { name: web, on: h2 }
  - { name: other, on: h3 }
steps:
  - { at: 10s, block: ha, from: h1, to: h2 }
  - { at: 40s, heal: all }
expect:
  - { at: 39s, vm: web, state: writing, on: [h2] }
  - { at: 39s, vm: other, state: writing, on: [h3] }
  - { at: 55s, masters: [[h1, h2, h3]] }
  - { at: 55s, vm: web, state: writing, on: [h2] }
  - { at: 55s, protected: "*" }
  - { counter: restartAttempts, max: 0 }
  - { counter: pauses, max: 0 }
