# Two VMs require a GPU, and after h1's failure one is left: the more important VM gets it. The other waits until a
# pulled GPU is put back. The VM that only wishes for one starts without it. The router's network card could go on
# sending while its guest is paused, so an isolation of its host kills that guest.
name: HA counts the devices of pools
cluster:
  pools: { gpu: gpu, wan: nic }
  hosts:
    - { name: h1, poolDevices: { gpu: 3 } }
    - { name: h2, poolDevices: { gpu: 1, wan: 1 } }
    - { name: h3, poolDevices: { gpu: 1, wan: 1 } }
vms:
  - { name: inference, on: h1, priority: high, pci: [gpu] }
  - { name: training, on: h1, priority: low, pci: [gpu], maxRestarts: 1 }
  - { name: media, on: h1, priority: highest, pci: ["gpu:optional"] }
  - { name: router, on: h2, pci: [wan] }
steps:
  - { at: 1s, pullPoolDevice: h3, pool: gpu }
  - { at: 5s, crash: h1 }
  - { at: 40s, plugPoolDevice: h3, pool: gpu }
  - { at: 50s, boot: h1 }
  - { at: 70s, isolate: h2, network: both }
expect:
  - { at: 35s, vm: inference, state: writing, on: [h2] }
  - { at: 35s, vm: media, state: writing }
  - { at: 35s, vm: training, state: waiting, for: capacity }
  - { at: 45s, vm: training, state: writing, on: [h3] }
  - { from: 0s, to: 90s, vm: router, never: paused }
  - { at: 90s, vm: router, state: writing, on: [h3] }
  - { at: 90s, vm: inference, state: writing, on: [h1] }
