# homesick is larger, has arrived later, and its failback was tried in vain. Still, its move satisfies both rules.
name: When HA is armed, of two rivals on one host the one that prefers another host leaves
duration: 101s
cluster: { hosts: [{ name: h1, kind: witness }, h2, h3] }
vms:
  - { name: homesick, on: h2, memory: 3GiB, affinity: { hosts: [h2], failback: true } }
  - { name: content, on: h3, memory: 2GiB, antiAffinity: dns }
steps:
  - { at: 1s, ha: disarm }
  - { at: 2s, migrate: homesick, to: h3 }
  - { at: 80s, setVm: homesick, antiAffinity: dns, separateRequired: true }
  - { at: 88s, ha: arm }
expect:
  - { at: 87s, vmsPerHost: "*", on: [h3], min: 2 }
  - { at: 100s, vm: homesick, state: writing, on: [h2] }
  - { at: 100s, vm: content, state: writing, on: [h3] }
  - { counter: migrations, min: 2, max: 2 }
