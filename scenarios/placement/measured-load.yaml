# By their sizes, the guests load h2 more than h1. But those of h2 are idle.
name: Starts and restarts go by measured load
duration: 45s
cluster: { hosts: 3 }
vms:
  - { name: busy, on: h1, cpus: 8 }
  - { name: idle, on: h2, cpus: 14 }
  - { name: failed, on: h3, storage: shared, unfenced: true }
  - { name: new, powered: off, storage: shared, unfenced: true }
steps:
  - { at: 0s, setLoad: busy, cpu: 90% }
  - { at: 30s, crash: h3 }
  - { at: 42s, powerOn: new }
expect:
  - { at: 45s, vm: failed, state: writing, on: [h2] }
  - { at: 45s, vm: new, state: writing, on: [h2] }
