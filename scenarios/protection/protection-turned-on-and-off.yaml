# HA restarts the VM that was protected while it ran, and not the one whose protection was turned off. The restart
# fails on h2, which the VM prefers, and succeeds on h3.
name: Protection is changed while the VMs run, and a start fails
duration: 20s
cluster: { hosts: 3, guest: process }
vms:
  - { name: kept, on: h1, protected: false, affinity: { hosts: [h2] } }
  - { name: dropped, on: h1 }
steps:
  - { at: 1s, protect: kept }
  - { at: 1s, protect: dropped, on: false }
  - { at: 1s, failStart: kept, on: [h2] }
  - { at: 5s, crash: h1 }
expect:
  - { at: 5s, protected: kept }
  - { at: 20s, vm: kept, state: writing, on: [h3] }
  - { at: 20s, vm: dropped, state: "off" }
  - { counter: restartAttemptsFailed, min: 1, max: 1 }
