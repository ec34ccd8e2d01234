# `tied` must not hold up the shutdown for ever, and stays protected. `cold` can be started while the host is away.
name: A clean shutdown of the master moves its guests, but for one that cannot go
duration: 255s
cluster: { hosts: 3 }
vms:
  - { name: v, count: 4, on: h1 }
  - { name: tied, on: h1, affinity: { hosts: [h1], required: true } }
  - { name: cold, on: h1 }
steps:
  - { at: 2s, powerOff: cold }
  - { at: 10s, shutdown: h1 }
  - { at: 200s, powerOn: cold, via: h2 }
  - { at: 220s, boot: h1 }
expect:
  - { at: 60s, vm: "v-*", state: writing, on: [h2, h3] }
  - { from: 0s, to: 250s, vm: "v-*", never: "off" }
  - { from: 0s, to: 250s, vm: "v-*", never: "waiting" }
  - { at: 195s, vm: "cold", state: "off" }
  - { at: 195s, vm: "tied", state: waiting, for: capacity }
  - { at: 215s, vm: "cold", state: writing, on: [h2, h3] }
  - { at: 250s, vm: "tied", state: writing, on: [h1] }
  - { counter: restartAttempts, min: 1, max: 1 }
