// The consoles of this machine's guests: serial port, display and log.

export type GuestConsoles = Readonly<Record<string, never>>;
