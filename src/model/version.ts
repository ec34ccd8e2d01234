// The release that this build is. A test keeps package.json equal to it.

export const version = '0.9.0';
