# A device loses unsynced writes while no daemon is watching. Both daemons that handle a disk die, and meanwhile the
# device with one of its replicas is unplugged and plugged back in; it may look unchanged. This happens six times, at
# different points of the guests' writes.
#
# Expected: the next daemon of h2 knows that its replicas may have lost writes, and resyncs them before a flush is
# acknowledged. No guest loses flushed data, and none is restarted.
name: A device is taken out while its daemon is dead
duration: 75s
cluster:
  hosts:
    - { name: h1, devices: [{ name: nvme1, class: fast }] }
    - { name: h2, devices: [{ name: nvme1, class: fast }] }
    - { name: h3, devices: [{ name: nvme1, class: fast }] }
vms:
  - {
      name: v,
      count: 12,
      on: h1,
      disks: [1MiB],
      storageHosts: [h2, h3, h1],
      policy: { deviceClass: fast },
    }
steps:
  - { at: 10.000s, stopDaemon: h2 }
  - { at: 10.000s, stopDaemon: h1 }
  - { at: 10.050s, pullDisk: h2, device: nvme1 }
  - { at: 10.100s, plugDisk: h2, device: nvme1 }
  - { at: 10.150s, startDaemon: h2 }
  - { at: 10.150s, startDaemon: h1 }
  - { at: 20.137s, stopDaemon: h2 }
  - { at: 20.137s, stopDaemon: h1 }
  - { at: 20.187s, pullDisk: h2, device: nvme1 }
  - { at: 20.237s, plugDisk: h2, device: nvme1 }
  - { at: 20.287s, startDaemon: h2 }
  - { at: 20.287s, startDaemon: h1 }
  - { at: 30.274s, stopDaemon: h2 }
  - { at: 30.274s, stopDaemon: h1 }
  - { at: 30.324s, pullDisk: h2, device: nvme1 }
  - { at: 30.374s, plugDisk: h2, device: nvme1 }
  - { at: 30.424s, startDaemon: h2 }
  - { at: 30.424s, startDaemon: h1 }
  - { at: 40.411s, stopDaemon: h2 }
  - { at: 40.411s, stopDaemon: h1 }
  - { at: 40.461s, pullDisk: h2, device: nvme1 }
  - { at: 40.511s, plugDisk: h2, device: nvme1 }
  - { at: 40.561s, startDaemon: h2 }
  - { at: 40.561s, startDaemon: h1 }
  - { at: 50.548s, stopDaemon: h2 }
  - { at: 50.548s, stopDaemon: h1 }
  - { at: 50.598s, pullDisk: h2, device: nvme1 }
  - { at: 50.648s, plugDisk: h2, device: nvme1 }
  - { at: 50.698s, startDaemon: h2 }
  - { at: 50.698s, startDaemon: h1 }
  - { at: 60.685s, stopDaemon: h2 }
  - { at: 60.685s, stopDaemon: h1 }
  - { at: 60.735s, pullDisk: h2, device: nvme1 }
  - { at: 60.785s, plugDisk: h2, device: nvme1 }
  - { at: 60.835s, startDaemon: h2 }
  - { at: 60.835s, startDaemon: h1 }
expect:
  - { at: 74s, vm: "*", state: writing, on: [h1] }
  - { at: 74s, protected: "*" }
  - { counter: restartAttempts, max: 0 }
