# The host keeps the lock and tries again, so the VM cannot start elsewhere, and HA does not restart it afterwards.
name: A guest that cannot be killed is stopped once it can be
duration: 40s
cluster: { hosts: 3, options: { powerOffGrace: 2s } }
vms:
  - { name: web, on: h2 }
steps:
  - { at: 1s, failStop: web, for: 12s }
  - { at: 2s, powerOff: web }
  - { at: 8s, powerOn: web, on: h3 }
expect:
  - { at: 2s, refused: powerOff, reason: does not exit }
  - { at: 8s, refused: powerOn }
  - { at: 12s, vm: web, state: writing, on: [h2] }
  - { at: 40s, vm: web, state: "off" }
  - { counter: restartAttempts, max: 0 }
