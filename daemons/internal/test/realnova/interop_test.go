package realnova_test

import (
	"testing"
	"time"
)

func TestInteropNova(t *testing.T) {
	start := time.Now()
	c := newCloud(t)
	report("the stack started in %.0f s", time.Since(start).Seconds())

	c.runCase("CreateBindsAndDeleteErases", testCreateAndDelete)
	c.runCase("RefusedBindFreesDevices", testRefusedBind)
	c.runCase("FailedSpawnMovesToSecondHost", testFailedSpawn)
	c.runCase("MultiCreateBindsEachServer", testMultiCreate)
	c.runCase("ActionsKeepData", testActions)
	c.runCase("ShelveErasesAndUnshelveBinds", testShelve)
	c.runCase("TimedOffloadKeepsData", testTimedOffload)
	c.runCase("DeleteDuringSpawnFreesDevices", testDeleteDuringSpawn)
	c.runCase("DeleteWhileComputeIsDownWaitsForGuest", testDeleteWhileComputeIsDown)
	c.runCase("HostRestartKeepsData", testHostRestart)
	c.runCase("RecreatedComputeServiceGetsProvidersBack", testRecreatedService)
	c.runCase("RemovedDeviceLeavesHostWorking", testRemovedDevice)
	c.runLongCase("PruneRemovesEmptyProvider", testPrune)
	c.runCase("EvacuationFreesSourceAndKeepsOwner", testEvacuation)
	c.subtest("FailedEvacuation", testFailedEvacuations)
	c.subtest("Ownership", func(c cloud) {
		c.runCase("UnshelveByAdminKeepsOwner", testUnshelveByAdmin)
		c.runLongCase("StoredProjectIsRepaired", testStoredProjectIsRepaired)
		c.runLongCase("OtherTenantIsRefused", testOtherTenantIsRefused)
	})
	c.subtest("Orphans", func(c cloud) {
		c.runCase("DeleteBeforeClaimIsReleased", testDeleteBeforeClaim)
		c.runCase("SoftDeleteIsReleasedAfterReclaim", testReclaim)
		c.runCase("DeleteWhileAPIIsDownIsReleased", testDeleteWhileAPIIsDown)
		c.runLongCase("DisabledReleaseWaitsForOperator", testManualRelease)
		c.runLongCase("UnknownConsumerWaitsForOperator", testUnknownConsumer)
	})
	c.runCase("DrainKeepsGuestsAndResumeSchedules", testDrain)
	c.runCase("AuditRemediesWork", testAuditRemedies)
	c.runCase("RandomSequenceLosesAndLeaksNothing", testRandomSequence)
	c.expectCleanAudit()
}
