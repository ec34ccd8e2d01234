export const benchGuest = () => {};
