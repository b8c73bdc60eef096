export const LOCALHOST = "127.0.0.1";
export const ALL_INTERFACES = "0.0.0.0";
export const PORT_MAX = 65_535;
export const HTTP_NOT_FOUND = 404;
