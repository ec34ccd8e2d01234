# Not every host can reach a VM (patent, section 4.2, issue B). h2 has the most free memory, but cannot reach the hosts
# with the objects of `web`. The master reaches them all.
#
# Expected: Holdfast asks the candidates first and places `web` on a host that can reach it. By trial and error, a start
# on h2 is attempted and fails.
name: The emptiest host cannot reach the VM
duration: 60s
cluster:
  hosts:
    - { name: h1, memoryMiB: 8192 }
    - { name: h2, memoryMiB: 65536 }
    - { name: h3, memoryMiB: 8192 }
    - { name: h4, memoryMiB: 8192 }
    - { name: h5, memoryMiB: 1024 }
    - { name: h6, memoryMiB: 1024 }
vms:
  - { name: web, on: h4, memoryMiB: 4096, components: [h4, h5, h6] }
  - { name: near, on: h1, memoryMiB: 2048, components: [h1, h2, h3] }
steps:
  - { at: 10s, block: storage, from: h2, to: h5 }
  - { at: 10s, block: storage, from: h5, to: h2 }
  - { at: 10s, block: storage, from: h2, to: h6 }
  - { at: 10s, block: storage, from: h6, to: h2 }
  - { at: 20s, crash: h4 }
expect:
  - { at: 40s, vm: web, state: running, on: [h1, h3] }
  - { at: 40s, protected: "*" }
  - { vm: web, restartedWithin: 8s }
  - { counter: restartAttemptsFailed, max: 0 }
