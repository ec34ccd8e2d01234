# Not every host can reach a VM (patent, section 4.2, issue B). h2 has the most free memory, but cannot reach the hosts
# with the objects of `web`. The master reaches them all.
#
# Expected: Holdfast asks the candidates first and places `web` on a host that can reach it. By trial and error, a start
# on h2 is attempted and fails.
name: The emptiest host cannot reach the VM
duration: 60s
cluster:
  hosts:
    - { name: h1, memory: 8192MiB }
    - { name: h2, memory: 65536MiB }
    - { name: h3, memory: 8192MiB }
    - { name: h4, memory: 8192MiB }
    - { name: h5, memory: 1024MiB }
    - { name: h6, memory: 1024MiB }
vms:
  - { name: web, on: h4, memory: 4096MiB, storageHosts: [h4, h5, h6] }
  - { name: near, on: h1, memory: 2048MiB, storageHosts: [h1, h2, h3] }
steps:
  - { at: 10s, block: storage, from: h2, to: h5 }
  - { at: 10s, block: storage, from: h5, to: h2 }
  - { at: 10s, block: storage, from: h2, to: h6 }
  - { at: 10s, block: storage, from: h6, to: h2 }
  - { at: 20s, crash: h4 }
expect:
  - { at: 40s, vm: web, state: writing, on: [h1, h3] }
  - { at: 40s, protected: "*" }
  - { vm: web, restartedWithin: 8s }
  - { counter: restartAttemptsFailed, max: 0 }
