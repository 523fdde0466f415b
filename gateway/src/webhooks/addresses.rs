//! The addresses that a webhook may reach: public ones by HTTPS, and those that the operator allows.

use std::net::IpAddr;
use std::sync::LazyLock;

use ipnet::IpNet;

/// From IANA's registries of special addresses, and one that Azure gives its metadata. Of IPv6 only
/// 2000::/3 is public, and not the parts that carry an IPv4 address.
static NOT_PUBLIC: LazyLock<Vec<IpNet>> = LazyLock::new(|| {
    let networks = "0.0.0.0/8 10.0.0.0/8 100.64.0.0/10 127.0.0.0/8 168.63.129.16/32 169.254.0.0/16 \
                    172.16.0.0/12 192.0.0.0/24 192.0.2.0/24 192.88.99.0/24 192.168.0.0/16 \
                    198.18.0.0/15 198.51.100.0/24 203.0.113.0/24 224.0.0.0/3 \
                    ::/3 4000::/2 8000::/1 2001::/23 2001:db8::/32 2002::/16 3fff::/20";
    networks.split(' ').map(|text| text.parse().expect("it is a network")).collect()
});

pub fn is_allowed(address: IpAddr, is_https: bool, allowed: &[IpNet]) -> bool {
    let is_in = |networks: &[IpNet]| networks.iter().any(|it| it.contains(&address.to_canonical()));
    is_in(allowed) || is_https && !is_in(&NOT_PUBLIC)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// It only compares numbers, and connects to nothing.
    #[test]
    fn only_public_and_allowed_addresses_pass() {
        let allowed = ["10.1.0.0/16".parse().unwrap()];
        let passes = |text: &str, https| is_allowed(text.parse().unwrap(), https, &allowed);
        let refused = "0.0.0.0 127.0.0.1 10.2.0.1 172.31.0.1 192.168.1.1 169.254.169.254 \
                       100.100.100.200 255.255.255.255 :: ::1 ::ffff:127.0.0.1 ::7f00:1 \
                       64:ff9b::a00:1 2002:a00:1:: fd00:ec2::254 fe80::1 ff02::1";
        for address in refused.split(' ') {
            assert!(!passes(address, true), "{address}");
        }
        for public in ["172.32.0.1", "::ffff:172.32.0.1", "2a00::1"] {
            assert!(passes(public, true) && !passes(public, false), "{public}");
        }
        assert!(passes("10.1.2.3", false) && passes("::ffff:10.1.2.3", false));
    }
}
