<sanctionsData><publicationInfo><dataAsOf>2026-09-07T00:00:00</dataAsOf></publicationInfo><entities><entity id="7007">
<generalInfo><entityType>Individual</entityType></generalInfo><sanctionsPrograms><sanctionsProgram>TEST</sanctionsProgram></sanctionsPrograms>
<names><name><translations><translation><formattedFullName>Bo Lind</formattedFullName></translation></translations></name>
<name><isPrimary>true</isPrimary><translations><translation><formattedFullName>Igor Vorontal</formattedFullName></translation></translations></name></names>
<features><feature><type>Birthdate</type><value>1960</value></feature></features></entity></entities></sanctionsData>
