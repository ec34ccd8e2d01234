# h2 is idler and has room for two of them, but not for all three.
# Afterwards a move of one moves all, and none is pulled back to those that are slower.
name: VMs that belong together fail over and move as one
duration: 161s
cluster:
  hosts:
    - { name: h1, cpus: 16, memory: 16384MiB }
    - { name: h2, cpus: 16, memory: 5120MiB }
    - { name: h3, cpus: 16, memory: 16384MiB }
vms:
  - { name: g, count: 3, on: h3, memory: 2048MiB, together: g }
  - { name: load, on: h1, memory: 8192MiB }
steps:
  - { at: 5s, crash: h3 }
  - { at: 30s, boot: h3 }
  - { at: 60s, migrate: g-2, to: h3 }
expect:
  - { at: 25s, vm: "g-*", state: writing, on: [h1] }
  - { at: 25s, together: "g-*" }
  - { at: 59s, vm: "g-*", state: writing, on: [h1] }
  - { at: 100s, vm: "g-*", state: writing, on: [h3] }
  - { at: 160s, vm: "g-*", state: writing, on: [h3] }
  - { from: 25s, to: 160s, vm: "g-*", never: "off" }
  - { from: 25s, to: 160s, vm: "g-*", never: "waiting" }
  - { counter: migrations, min: 3, max: 3 }
  - { counter: restartAttempts, min: 3, max: 3 }
  - { counter: restartAttemptsFailed, min: 0, max: 0 }
