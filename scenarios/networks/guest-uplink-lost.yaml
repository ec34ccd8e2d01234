# The guests' uplink of h2 loses its carrier, and later the switch port of h3 stops carrying a VLAN.
#
# Expected: `web` is live-migrated away from h2 within seconds. `fixed` has opted out, and `inner` is on another bridge.
# Of the VMs on h3, only the one in that VLAN leaves, and not to h2. No guest is restarted.
name: A host loses the uplink of its guests, and another a VLAN
duration: 70s
cluster: { hosts: 3 }
vms:
  - { name: web, on: h2, networks: [br0] }
  - { name: fixed, on: h2, networks: [br0], whenNetworkFails: stay }
  - { name: inner, on: h2, networks: [br1] }
  - { name: tagged, on: h3, networks: ["br0:20"] }
  - { name: plain, on: h3, networks: [br0] }
steps:
  - { at: 10s, cutUplink: h2 }
  - { at: 30s, cutUplink: h3, vlan: 20 }
  - { at: 60s, repairUplink: h2 }
expect:
  - { at: 20s, vm: web, state: writing, on: [h1, h3] }
  - { at: 47s, vm: tagged, state: writing, on: [h1] }
  - { at: 70s, vm: fixed, state: writing, on: [h2] }
  - { at: 70s, vm: inner, state: writing, on: [h2] }
  - { at: 70s, vm: plain, state: writing, on: [h3] }
  - { counter: restartAttempts, max: 0 }
