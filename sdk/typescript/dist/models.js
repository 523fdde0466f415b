// Generated from gateway/openapi.json by `cargo xtask sdks --write`. Do not edit.
export const AMOUNTS = new Set(["amount", "available", "balance", "float", "held", "on_its_way", "paid_in", "paid_out", "received", "refunded", "refunded_before", "released", "remaining", "carried", "cover", "headroom", "issued", "lowest", "net", "paid", "position", "redeemed", "reserved", "supply", "supply_max"]);
