// What a host says about the space of one of its devices: when it will be full, and what takes it.

export const dayMs = 86_400_000;

/** A device that will be full within this time needs attention. */
const soonMs = 7 * dayMs;

export interface SpaceForecast {
  /** Time until its file system has no free space. Null: it is not filling up. */
  readonly fullInMs: number | null;
  readonly bytesPerDay: number;
  /** Of its file system, whatever capacity is configured. */
  readonly freeBytes: number;
  /** The period over which the rate was measured. */
  readonly basisMs: number;
}

/** A VM or a library image. */
export interface SpaceUser {
  readonly vm: string;
  readonly name: string;
  readonly bytes: number;
  readonly bytesPerDay: number;
  readonly isRunning: boolean;
}

export interface SpaceUsage {
  /** `growth`: the device will be full soon. Else `data`, or `provisioned` if a configured capacity is the limit, against
   * which each replica counts with its whole size. */
  readonly rankedBy: 'growth' | 'data' | 'provisioned';
  /** The first few. */
  readonly vms: readonly SpaceUser[];
  /** All replicas on the device. */
  readonly replicas: { readonly bytes: number; readonly bytesPerDay: number };
  /** All other files in its file system. */
  readonly otherFiles: { readonly bytes: number; readonly bytesPerDay: number };
  readonly mountPoint: string | null;
  readonly relief: Relief;
}

/** How replicas could leave a device for others. `moving`: they do, or will without a request. Null: that is not known yet. */
export type Relief = 'balance' | 'drain' | 'moving' | 'none' | null;

export interface SpaceOutlook {
  /** Absent: there is too little history. */
  readonly forecast?: SpaceForecast;
  /** Only while the device is nearly full, or will be full soon. */
  readonly usage?: SpaceUsage;
  /** Only of a system drive that has replicas, once it is known. */
  readonly systemDriveRelief?: NonNullable<Relief>;
}

export function isFullSoon(forecast: Pick<SpaceForecast, 'fullInMs'> | null | undefined): boolean {
  return (forecast?.fullInMs ?? Infinity) <= soonMs;
}
