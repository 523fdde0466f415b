//! The members of a local consortium. Each has a directory for `--cluster`, with its own keys.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;

use anyhow::Result;
use tributary_client::InstitutionId;
use tributary_service::Topology;

use super::layout::Layout;

const ROUTER_SUFFIX: &str = "-router";

pub struct LocalMember {
    pub institution: InstitutionId,
    pub name: String,
}

impl LocalMember {
    /// In the order of their numbers. None in a cluster with one institution.
    pub fn all(layout: &Layout, topology: &Topology) -> Vec<Self> {
        let members = topology.routers.iter().filter_map(|router| {
            let name = router.name.strip_suffix(ROUTER_SUFFIX)?.to_owned();
            Some(Self { institution: router.institution, name })
        });
        members.filter(|member| member.directory(layout).is_dir()).collect()
    }

    pub fn directory(&self, whole: &Layout) -> PathBuf {
        whole.institutions().join(&self.name)
    }

    pub fn router(&self) -> String {
        format!("{}{ROUTER_SUFFIX}", self.name)
    }

    pub fn front_end(&self) -> String {
        format!("{}-front-end", self.name)
    }

    /// Genesis and topology are links, so that they follow the cluster.
    pub fn create_directory(&self, whole: &Layout) -> Result<Layout> {
        let (own, above) = (Layout::new(&self.directory(whole)), Layout::new("../..".as_ref()));
        fs::create_dir_all(own.keys())?;
        symlink(above.genesis(), own.genesis())?;
        symlink(above.topology(), own.topology())?;
        Ok(own)
    }
}

/// The addresses for the `client.toml` of an institution.
pub fn routers_of(topology: &Topology, institution: InstitutionId) -> Vec<String> {
    let own = topology.routers.iter().filter(|router| router.institution == institution);
    own.map(|router| router.address.to_string()).collect()
}
