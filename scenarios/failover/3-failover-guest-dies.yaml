# Local restart (patent, section 1.2). A guest crashes on a healthy host.
#
# Expected: the master restarts it on the same host, where its data is. Nothing else happens.
name: A guest dies and is restarted where it was
duration: 40s
cluster: { hosts: 3 }
vms: [{ name: web, count: 2, on: h2 }]
steps: [{ at: 10s, killGuest: web-1 }]
expect:
  - { at: 20s, vm: "web-*", state: writing, on: [h2] }
  - { at: 20s, protected: "web-*" }
  - { from: 0s, to: 40s, vm: web-2, never: paused }
  - { vm: web-1, restartedWithin: 3s }
  - { counter: restartAttempts, min: 1, max: 1 }
  - { counter: restartAttemptsFailed, max: 0 }
  - { counter: elections, max: 0 }
